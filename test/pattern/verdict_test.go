package pattern_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// agree waits until all committed events have arrived and billing has handled every record, and stops both. Then it looks
// that billing has what the service has, and judges what the topic holds: all committed events, nothing else, unchanged,
// the first appearance of each in the order of its order's changes.
func (s *stand) agree(t testing.TB, r *proctest.Relay, b *biller) judge.Report {
	t.Helper()
	rows := s.committed(t)
	must(t, "wait for the committed events", s.seen.WaitFor(wait.Context(t, patience), rows))
	r.Stop(t)
	must(t, "read the topic", s.seen.ReadAll(wait.Context(t, patience)))
	s.awaitBilled(t)
	b.stop(t)
	s.mustAgree(t)
	report := judge.Judge(rows, s.seen.Records())
	if err := report.AtLeastOnce(); err != nil {
		t.Error(err)
	}
	t.Log(report)
	if extra := one[int](t, s.conn, `SELECT (SELECT count(*) FROM inbox) - (SELECT count(*) FROM outbox)`); extra != 0 {
		t.Errorf("%d effects more than events", extra)
	}
	return report
}

// awaitBilled waits until billing has committed the offset of every record. A partition that the group has not
// committed yet counts as one where nothing is handled: between two lives of billing the group has no offsets at all.
func (s *stand) awaitBilled(t testing.TB) {
	t.Helper()
	client := kafkatest.NewClient(t, s.broker.Cluster)
	wait.Until(t, patience, "billing has handled every record", func(ctx context.Context) error {
		committed, err := kadm.NewClient(client).FetchOffsets(ctx, s.topic)
		if err != nil {
			return err
		}
		left := int64(s.records())
		committed.Each(func(done kadm.OffsetResponse) { left -= max(done.At, 0) })
		if left != 0 {
			return fmt.Errorf("%d are not", left)
		}
		return nil
	})
}

// mustAgree looks for an order and an invoice that do not say the same: one of them lacks, or costs, state or number of
// events differ.
func (s *stand) mustAgree(t testing.TB) {
	t.Helper()
	const differing = `SELECT concat_ws(', ', 'order:', o, 'invoice:', i) FROM orders o FULL JOIN invoices i ON i.order_id = o.id
		WHERE (o.cents, o.version, o.state) IS DISTINCT FROM (i.cents, i.events, i.state) LIMIT 1`
	var difference string
	if err := s.conn.QueryRow(wait.Context(t, patience), differing).Scan(&difference); !errors.Is(err, pgx.ErrNoRows) {
		t.Errorf("they do not agree (%v): %s", err, difference)
	}
}

// committed reads what must arrive from the outbox.
func (s *stand) committed(t testing.TB) []judge.Committed {
	t.Helper()
	rows, err := s.conn.Query(wait.Context(t, patience), `SELECT id::text, aggregateid, sequence, payload::text FROM outbox`)
	must(t, "read the outbox", err)
	all, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (judge.Committed, error) {
		c := judge.Committed{Topic: s.topic}
		var payload []byte
		err := row.Scan(&c.ID, &c.Key, &c.Seq, &payload)
		c.Hash = judge.Hash(payload)
		return c, err
	})
	must(t, "read the outbox", err)
	return all
}
