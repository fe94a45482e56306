package database_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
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
	// The message leaves the time bound to the manual.
	options := append(printed.Options(t, p.LastError(t)), "-snapshot.where", "created_at >= '2026-02-01' OR created_at IS NULL")
	r.stream(t, options...).Stop(t)
	if got := ids(r.records(t, "first", "second")); !slices.Equal(got, []string{"first", "second"}) {
		t.Errorf("records %v, want first, second", got)
	}

	p = r.stream(t, options...)
	p.Stop(t)
	p.MustEnd(t, 0, "snapshot skipped", "-resend")
}
