package prune_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// lastRemedy returns the option that the newest warning about unproven rows recommends.
func (r *rig) lastRemedy() func(*prune.Config) {
	r.t.Helper()
	parts := strings.Split(r.log.String(), `"remedy":"-once -assume.relayed.before `)
	value, _, _ := strings.Cut(parts[len(parts)-1], `"`)
	before, err := time.Parse(time.RFC3339, value)
	if err != nil {
		r.t.Fatalf("no remedy: %v\n%s", err, r.log)
	}
	return func(c *prune.Config) { c.AssumeBefore = before }
}

// These changes leave rows of one partition without proof, but do not interrupt the evidence about the slot.
func TestRemedyReleasesTheRowsOfAPartition(t *testing.T) {
	t.Parallel()
	const (
		insert      = `INSERT INTO outbox VALUES (102); `
		forgetTimes = `UPDATE outbox_pruner SET state = jsonb_set(state, '{leaves}',
			(SELECT jsonb_object_agg(key, value - 'since') FROM jsonb_each(state->'leaves')))`
	)
	for name, tt := range map[string]struct{ beforeFirstPass, beforeSecondPass []string }{
		"attached":                    {[]string{strayDDL, attach, insert}, nil},
		"written by its creator":      {[]string{`BEGIN; ` + highDDL + insert + `COMMIT`}, nil},
		"rewritten":                   {[]string{highDDL}, []string{insert, `VACUUM FULL high`}},
		"state of an earlier release": {[]string{strayDDL, attach, insert}, []string{forgetTimes}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := started(t, pgtest.NewDB(t), rangeDDL)
			for _, transactions := range [][]string{tt.beforeFirstPass, tt.beforeSecondPass} {
				for _, sql := range transactions {
					r.exec(sql)
				}
				r.mustPass()
			}
			r.want("102")
			remedy := r.lastRemedy()

			// The remedy must not cover a row that arrives after the warning.
			r.exec(`CREATE TABLE later (LIKE outbox); INSERT INTO later VALUES (-1); ALTER TABLE outbox ATTACH PARTITION later DEFAULT`)
			r.mustPass(remedy)
			r.want("-1")
		})
	}
}
