package provision

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

func TestNoteAboutAllTablesHasARemedy(t *testing.T) {
	t.Parallel()
	for _, noRecovery := range []bool{false, true} {
		d := randomDatabase(t, rand.New(rand.NewPCG(1, 0)), true)
		d.outboxes, d.config.AddPosition, d.config.NoRecovery = nil, false, noRecovery
		for _, name := range d.config.plainNames() {
			d.addTable(name)
		}
		d.server.Version, d.publication = "19.0", &dbstate.Publication{AllTables: true, Inserts: true}
		plan, err := d.plan()
		if err != nil {
			t.Fatal(err)
		}
		at := slices.IndexFunc(plan.Notes, func(note string) bool { return strings.Contains(note, "FOR ALL TABLES") })
		if at < 0 || !strings.Contains(plan.Notes[at], "run -setup with -slot.recover") || strings.Contains(plan.Notes[at], "when_needed") != noRecovery {
			t.Errorf("options rule out recovery: %t; notes: %q", noRecovery, plan.Notes)
		}
	}
}
