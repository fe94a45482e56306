package repair

import (
	"errors"
	"fmt"
	"testing"
)

func TestBySetupAsksOnceAndKeepsOtherRepairs(t *testing.T) {
	t.Parallel()
	manual := SQL(errors.New("a policy applies"), "SELECT 2")
	original := fmt.Errorf("context: %w", errors.Join(
		&Setup{Err: errors.New("no column"), Position: "p"},
		SQLOrSetup(PreparesTable, errors.New("no grant"), "SELECT 1"),
		manual))
	const request = "no grant; apply a migration from -print-ddl=migration, or run outbox-relay with the same options and -setup -table.field.position p"
	want := "context: no column\n" + request + "\n" + manual.Error()

	got := BySetup(original)
	if got.Error() != want || BySetup(got).Error() != want || !errors.Is(got, original) {
		t.Errorf("got:\n%v\nwant:\n%s", got, want)
	}
	if remedy, found := errors.AsType[*Problem](got); !found || remedy.SQL != nil || remedy.Err.Error() != request {
		t.Errorf("an application finds the remedy %+v", remedy)
	}
	if BySetup(manual) != manual || BySetup(nil) != nil {
		t.Error("an error that the setup does not repair was changed")
	}
}
