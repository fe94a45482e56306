package repair

import (
	"errors"
	"testing"
)

// The test is not parallel, because it changes the wording of the process.
func TestBothWordings(t *testing.T) {
	t.Cleanup(func() { library = false })
	cause := errors.New(`blocked by "outbox-relay -setup@host1"`)
	for _, tt := range []struct {
		render              func() string
		inBinary, inLibrary string
	}{
		{func() string { return Option("slot.name") }, "-slot.name", "slot.name"},
		{Sentinel(func() string { return Option("slot.name") }).Error, "-slot.name", "slot.name"},
		{
			func() string { return BySetup(SQLOrSetup(Publishes, cause, "SELECT 1")).Error() },
			cause.Error() + "; apply a migration from -print-ddl=migration, or run outbox-relay with the same options and -setup",
			cause.Error() + "; apply a migration (see docs/setup.md#migration-tools), or call outboxrelay.Setup with the same Config",
		},
		{func() string { return Setting("mode", "polling") }, "-mode polling", "mode=polling"},
		{func() string { return Setting("slot.create", "true") }, "-slot.create", "slot.create=true"},
		{
			With("slot.recover", "false").With("snapshot.where", `"a" > 'b'`).String,
			`-slot.recover=false -snapshot.where '"a" > '\''b'\'''`,
			`"slot.recover": "false", "snapshot.where": "\"a\" > 'b'"`,
		},
		{
			Options{}.WithQuoted("skip.lsn", "0/16B3748").WithText("skip.id", "true").String,
			"-skip.lsn '0/16B3748' -skip.id true",
			`"skip.lsn": "0/16B3748", "skip.id": "true"`,
		},
		{
			(&Setup{Err: cause, Position: "p", Recover: true}).Error,
			cause.Error() + "; apply a migration from -print-ddl=migration, or run outbox-relay with the same options and -setup -slot.recover -table.field.position p",
			cause.Error() + `; apply a migration (see docs/setup.md#migration-tools), or call outboxrelay.Setup with the same Config, adding "slot.recover": "true", "table.field.position": "p"`,
		},
	} {
		library = false
		if got := tt.render(); got != tt.inBinary {
			t.Errorf("a binary says %s, want %s", got, tt.inBinary)
		}
		UseLibraryWording()
		if got := tt.render(); got != tt.inLibrary {
			t.Errorf("an application says %s, want %s", got, tt.inLibrary)
		}
	}
}
