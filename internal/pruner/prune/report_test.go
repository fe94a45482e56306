package prune_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

const (
	observedAge = "age counts from the first pass"
	newestRow   = "newest delivered row"
)

func (r *rig) wantPhrases(text string, want map[string]bool) {
	r.t.Helper()
	text = strings.Join(strings.Fields(text), " ")
	for phrase, present := range want {
		if strings.Contains(text, phrase) != present {
			r.t.Errorf("%q should be present: %t\n%s", phrase, present, text)
		}
	}
}

func TestPrunerExplainsWhyItDeletesNothing(t *testing.T) {
	t.Parallel()
	const (
		oldRow = `INSERT INTO outbox (id, created_at) VALUES (1, now() - interval '30 days');`
		anchor = `UPDATE outbox_relay SET checkpoint_at = now(), state = '{"anchor": {"position": 1, "rows": 1}}'`
		day    = 24 * time.Hour
	)
	for name, tt := range map[string]struct {
		sql       string
		ageBy     prune.AgeSource
		retention time.Duration

		counts              string
		observedAge, newest bool
	}{
		"empty table":           {ageBy: prune.ByObserved, retention: day, counts: "-retention 0"},
		"no pass saw the row":   {sql: oldRow + anchor, ageBy: prune.ByObserved, retention: day, counts: "-retention 0", observedAge: true},
		"young row":             {sql: oldRow + anchor, ageBy: prune.ByColumn, retention: 60 * day, counts: "-retention 0"},
		"anchor, by column":     {sql: oldRow + anchor, ageBy: prune.ByColumn, retention: day, counts: "-retention 1 of these still needed by a relay 1", newest: true},
		"anchor, observed":      {sql: oldRow + anchor, ageBy: prune.ByObserved, counts: "-retention 1 of these still needed by a relay 1", newest: true},
		"without slot recovery": {sql: oldRow, ageBy: prune.ByColumn, retention: day, counts: "-retention 1 of these not proven to be relayed 0 would be deleted 1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := polledRig(t)
			r.exec(`ALTER TABLE outbox ADD IF NOT EXISTS created_at timestamptz; CREATE INDEX ON outbox (position);` + tt.sql)
			policy := func(c *prune.Config) { c.AgeBy, c.TimeColumn, c.Retention = tt.ageBy, "created_at", tt.retention }
			var out buffer
			r.coverAndPass(policy, func(c *prune.Config) { c.DryRun, c.Out = true, &out })
			r.wantPhrases(out.String(), map[string]bool{tt.counts: true, observedAge: tt.observedAge, newestRow: tt.newest})
			r.coverAndPass(policy)
			r.wantPhrases(r.log.String(), map[string]bool{observedAge: tt.observedAge, newestRow: tt.newest})
		})
	}
}
