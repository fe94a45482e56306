package start

import (
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func incidents() map[string]change {
	numbered := all(reads, func(w *world) { w.numbered = true })
	onlyMessages := func(w *world) { w.Config.Tables.None, w.Facts.Tables = true, nil }
	noWalsender := func(limit int) change {
		return func(w *world) {
			w.Senders = Usage{Used: limit, Most: limit}
			w.Refused = errclass.Transient.Problem(repair.ReasonTooManyConnections, "number of requested standby connections exceeds max_wal_senders (currently %d)", limit)
		}
	}
	return map[string]change{
		"slot-missing":                       all(numbered, noSlot, had),
		"slot-missing-unreadable-table":      all(noSlot, had),
		"slot-missing-row-security":          all(numbered, noSlot, had, table(func(t *Table) { t.rowSecurity = true })),
		"slot-missing-only-messages":         all(onlyMessages, noSlot, had),
		"maybe-first-start":                  all(numbered, noSlot),
		"maybe-first-start-with-snapshot":    all(numbered, noSlot, mode(Initial)),
		"maybe-first-start-only-messages":    all(onlyMessages, noSlot),
		"slot-invalidated":                   all(numbered, lost),
		"slot-invalidated-before-checkpoint": all(numbered, lost, func(w *world) { w.Recover = true }),
		"slot-ahead":                         all(numbered, ahead),
		"slot-moved":                         all(numbered, moved),
		"slot-read-by-another-program":       all(moved, held),
		"slot-without-position":              slot(func(s *dbstate.Slot) { s.ConfirmedFlushLSN = 0 }),
		"no-free-slot":                       all(fresh, func(w *world) { w.Slots.Used = 10 }),
		"no-free-walsender":                  noWalsender(10),
		"walsenders-disabled":                noWalsender(0),
		"wal-level":                          func(w *world) { w.Settings["wal_level"] = "replica" },
		"snapshot-unfinished":                marker,
		"marker-of-another-program":          all(markerAt(70), func(w *world) { w.record.Writable = true }),
		"publication-missing":                noPublication,
		"publication-without-inserts":        func(w *world) { w.Facts.Publication.Inserts = false },
		"publication-row-filter":             table(func(t *Table) { t.Filter = "(id > 0)" }),
		"publication-column-list":            table(hidden),
		"publication-of-partitions":          table(partitioned),
		"table-unpublished":                  table(unpublished),
		"table-unpublished-without-identity": all(table(unpublished), func(w *world) {
			w.Facts.Tables[0].Identity, w.Facts.Publication.needsIdentity = false, true
		}),
		"table-unlogged": table(func(t *Table) { t.Kind = "u" }),
		"shard-slots":    all(noSlot, func(w *world) { w.shardSlots = []string{"s_0_of_2", "s_1_of_2"} }),
	}
}

func TestIncidentMessages(t *testing.T) {
	t.Parallel()
	for name, provoke := range incidents() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := running()
			w.Progress = dbstate.Name{Schema: "public", Table: "outbox_relay"}
			provoke(w)
			problems := Decide(&w.Config, &w.Facts, &w.Memory).Problems
			if len(problems) == 0 {
				t.Fatal("no problem is reported")
			}
			printed.Golden(t, name, problems[0].Err.Error())
			if remedy, found := errors.AsType[*replication.Remedy](problems[0].Err); found {
				requireWholeRemedy(t, remedy)
			}
		})
	}
}

// requireWholeRemedy requires that a program which prints the fields gets every step in order, and no alternative as its repair.
func requireWholeRemedy(t *testing.T, remedy *replication.Remedy) {
	t.Helper()
	message := printed.Read(t, remedy.Error())
	rest := strings.ToLower(remedy.Err.Error() + "\n" + remedy.Then)
	for _, step := range append(message.Steps, message.Alternatives...) {
		var found bool
		if _, rest, found = strings.Cut(rest, strings.ToLower(strings.TrimRight(step.Text, ".:"))); !found {
			t.Fatalf("%q is missing or too early in the fields", step.Text)
		}
	}
	if got, want := strings.Join(remedy.SQL, ";"), strings.Join(message.All(printed.Statement), ""); got != strings.TrimSuffix(want, ";") {
		t.Errorf("SQL is %q, but the steps have %q", got, want)
	}
	if want := strings.Join(message.All(printed.StartOptions), " "); remedy.Start != want {
		t.Errorf("Start is %q, but the steps have %q", remedy.Start, want)
	}
}
