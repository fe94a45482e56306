package database_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestAdviceForLostSlotIsOrderedAndBounded(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `ALTER TABLE outbox ADD created_at timestamptz`)
	r.stream(t).Stop(t)
	r.dropSlot(t)
	r.db.Exec(t, `INSERT INTO outbox VALUES ('second', 'all', 'k', 'T', 'x', '2026-03-02'),
		('old', 'all', 'k', 'T', 'x', '2026-01-01'), ('first', 'all', 'k', 'T', 'x', '2026-03-01')`)
	p := r.launch(t)
	p.MustEnd(t, exitHuman, "stop the pruner")
	advice := p.Stderr() + p.Stdout()
	flags := wayOut.FindStringSubmatch(advice)
	bound := regexp.MustCompile(`-snapshot.where \\"(.+?)\\"`).FindStringSubmatch(advice)
	if flags == nil || bound == nil {
		t.Fatalf("incomplete advice: %s", advice)
	}
	options := append(strings.Fields(flags[1]), "-snapshot.where", strings.Replace(bound[1], "TIME", "2026-02-01", 1))
	r.stream(t, options...).Stop(t)
	if got := ids(r.records(t, "first", "second")); !slices.Equal(got, []string{"first", "second"}) {
		t.Errorf("records %v, want first, second", got)
	}

	p = r.stream(t, options...)
	p.Stop(t)
	p.MustEnd(t, 0, "snapshot skipped", "-resend")
}
