package prune_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

func otherPosition(c *prune.Config) { c.Progress.Column = "number" }

func TestSinglePassFailsWhileItKeepsAllRowsForAnAdvancingRelay(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "replication")
	r.writeKeys("a b")
	r.addSecondRelay("outbox", 1)
	stop := r.follow()
	err := r.pass(otherPosition, func(c *prune.Config) {
		c.Log = c.Log.Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
			if strings.Contains(message, "keeping all rows") {
				r.exec(`UPDATE outbox_relay SET done = 2 WHERE name = $1`, secondRelay)
			}
		}))
	})
	stop()
	r.refused(err, errclass.Transient, secondRelay, "-table.field.position")
	r.want("1 2")
	r.mustPass()
	r.want("")
}

func TestSinglePassFailsWhileItKeepsAllRowsForDeadLetters(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "replication")
	r.writeKeys("a b")
	r.recordDeadLetters(r.slot, "{[2,3)}")
	r.mustPass(otherPosition, keepAnHour)
	stop := r.follow()
	r.refused(r.pass(otherPosition), errclass.Transient, "dead letters", "-table.field.position")
	stop()
	r.want("1 2")
}

func TestSinglePassWaitsForUsablePositionsOfAnUnlistedRelay(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ before, after string }{
		"earlier numbering": {`UPDATE outbox_relay SET done = 100 WHERE name = 'analytics'`, `done = 2`},
		"first checkpoint": {
			`CREATE TABLE other (position bigserial); UPDATE outbox_relay SET mode = 'replication', fresh = true WHERE name = 'analytics';
			INSERT INTO outbox_relay (name, outbox, mode, done, checkpoint_at) VALUES ('analytics', 'other', 'replication', 0, now())`,
			`done = 2, fresh = false, checkpoint_at = now()`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := keyedRig(t, "polling")
			r.writeKeys("a b")
			r.addSecondRelay("outbox", 0)
			r.exec(tt.before)
			r.mustPass(func(c *prune.Config) {
				c.Log = c.Log.Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
					if strings.Contains(message, "waiting for the positions") {
						r.exec(`UPDATE outbox_relay SET `+tt.after+` WHERE name = $1 AND outbox = 'outbox'::regclass`, secondRelay)
					}
				}))
			})
			r.want("")
		})
	}
}

func TestWarningAboutAnUnlistedRelayHasARemedy(t *testing.T) {
	t.Parallel()
	for name, done := range map[string]int{"healthy": 2, "behind": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := keyedRig(t, "polling")
			r.writeKeys("a b")
			r.addSecondRelay("outbox", done)
			r.passWithAlert(float64(2 - done))
			for line := range strings.Lines(r.log.String()) {
				var entry struct{ Message, Remedy string }
				if json.Unmarshal([]byte(line), &entry) == nil && strings.Contains(entry.Message, secondRelay) && strings.Contains(entry.Remedy, "docs/pruner.md") {
					return
				}
			}
			t.Errorf("no warning has a remedy:\n%s", r.log)
		})
	}
}

// The pruner cannot read the key of the hidden row, whose later events a redrive must repeat.
func TestDeadLetterThatAPolicyHidesKeepsTheLaterRowsOfItsKey(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "replication")
	role, asRole := r.role()
	r.exec(`GRANT SELECT ON outbox_relay, outbox_position_seq TO ` + role)
	r.exec(`ALTER TABLE outbox ENABLE ROW LEVEL SECURITY; CREATE POLICY visible ON outbox USING (id <> 1)`)
	r.writeKeys("a a")
	r.recordDeadLetters(r.slot, "{[1,2)}")
	stop := r.follow()
	err := r.pass(asRole, assumeDelivered)
	stop()
	r.want("1 2")
	r.refused(err, errclass.Transient, "dead letters", "row-level security")
}
