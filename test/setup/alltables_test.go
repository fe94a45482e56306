package setup_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestRemedyForAllTablesTurnsOnSlotRecovery(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ column, advice, option string }{
		"without a position": {advice: "and then run -setup with -slot.recover", option: " -slot.recover"},
		"with a position":    {column: ", position bigserial", advice: "and then run -setup again"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newShell(t, pgtest.CreateDB(t, pgtest.SharedSince(t, 19)))
			r.exec(`CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), ` + columns + tt.column + `);
				CREATE PUBLICATION outbox_relay FOR ALL TABLES WITH (publish = 'insert')`)
			r.exec(`SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
			const setup, note = ` -setup.url "$ADMIN_URL" -setup`, "outbox-pruner keeps all rows"
			if out := r.mustShell(r.command + " -slot.recover=false" + setup); !strings.Contains(out, note) || !strings.Contains(out, tt.advice) {
				t.Errorf("want the note, with %q:\n%s", tt.advice, out)
			}
			if out := r.mustShell(r.command + tt.option + setup); strings.Contains(out, note) {
				t.Errorf("the note is printed again:\n%s", out)
			}
			r.start(r.command)
			r.insert("outbox", 1, 1)
			r.awaitEvents(1, 1)
		})
	}
}
