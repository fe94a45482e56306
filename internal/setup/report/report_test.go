package report_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/setup/report"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func TestIncidentMessages(t *testing.T) {
	t.Parallel()
	procedure := &repair.Procedure{
		Cause:   errors.New("the table is not published"),
		Details: []string{"Events are at risk"},
		Steps:   []repair.Step{repair.Do("Stop the writers"), repair.Run("To publish it", "ALTER PUBLICATION p ADD TABLE t"), repair.Do("Start the writers")},
		Link:    "docs/recovery.md",
	}
	extended := report.Failure("postgresql.table", procedure.Problem(), 2)
	extended.Message = "the relay would keep polling: " + extended.Message + ". It has two partitions"
	bySetup := report.Failure("postgresql.table", procedure.Problem(), 2)
	bySetup.Repair, bySetup.Setup = "outbox-relay -setup", &repair.Setup{}

	choice := &repair.Procedure{
		Cause:        errors.New("the table has rows"),
		Alternatives: []repair.Step{repair.Do("Send them"), repair.Do("Or skip them")},
		Link:         "docs/setup.md",
	}

	for name, finding := range map[string]report.Finding{
		"only-a-choice":     report.Failure("postgresql.table", choice.Problem(), 2),
		"extended-message":  extended,
		"repaired-by-setup": bySetup,
		"without-repair":    report.Failure("postgresql.table", procedure, 2),
	} {
		var piped, terminal strings.Builder
		r := report.Report{Checks: []report.Finding{finding}}
		if err := errors.Join(r.Text(&piped), r.Terminal(&terminal)); err != nil {
			t.Fatal(err)
		}
		printed.Golden(t, name, piped.String())
		printed.Golden(t, name, terminal.String())
	}
}
