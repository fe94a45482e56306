package pattern_test

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/examples/orders/billing"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// biller runs billing until it is stopped, and starts it again when it ends by itself, as a supervisor does.
type biller struct {
	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex
	last    map[string]int64 // highest sequence of each order
	repeats int
	ended   []error // why billing ended by itself
	wrong   []string
}

// bill starts billing. It is stopped when the test ends, if it is not before.
func (s *stand) bill(t testing.TB) *biller {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	b, db := &biller{cancel: cancel, done: make(chan struct{}), last: map[string]int64{}}, s.open(t)
	go func() {
		defer close(b.done)
		for ctx.Err() == nil {
			b.failed(s.runBilling(ctx, db, b.note))
		}
	}()
	t.Cleanup(func() { b.stop(t) })
	return b
}

// sessionTimeout is how soon the group misses a member that could not say goodbye, because its broker was away. The
// broker's own lower bound is 6 s.
const sessionTimeout = 6 * time.Second

// runBilling is one life of a billing process, which has the stand's topic for itself.
func (s *stand) runBilling(ctx context.Context, db *sql.DB, note func(billing.Event, bool)) error {
	client, err := billing.NewClient(s.broker.Addrs(), kgo.ConsumeTopics(s.topic), kgo.ConsumerGroup(s.topic),
		kgo.SessionTimeout(sessionTimeout), kgo.HeartbeatInterval(sessionTimeout/6))
	if err != nil {
		return err
	}
	defer client.Close()
	return billing.Consume(ctx, client, db, note)
}

// note looks that the new events of each order come in their order, without a gap.
func (b *biller) note(e billing.Event, fresh bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	last := b.last[e.Order]
	b.last[e.Order] = max(last, e.Sequence)
	if !fresh {
		b.repeats++
	} else if e.Sequence != last+1 {
		b.wrong = append(b.wrong, fmt.Sprintf("event %d of order %s came after event %d", e.Sequence, e.Order, last))
	}
}

func (b *biller) failed(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.ended = append(b.ended, err)
	}
}

// stop ends billing and reports what it has seen go wrong.
func (b *biller) stop(t testing.TB) {
	t.Helper()
	b.cancel()
	<-b.done
	for _, err := range b.ended {
		t.Logf("billing was started again, because it ended: %v", err)
	}
	for _, w := range b.wrong {
		t.Error(w)
	}
	b.wrong, b.ended = nil, nil
}

// billUntil runs billing until it has handled so many events, and ends it before it can commit an offset.
func (s *stand) billUntil(t testing.TB, handled int) {
	t.Helper()
	ctx, cancel := context.WithCancel(wait.Context(t, patience))
	defer cancel()
	met := 0
	err := s.runBilling(ctx, s.open(t), func(billing.Event, bool) {
		if met++; met == handled {
			cancel()
		}
	})
	must(t, "run billing", err)
	if met != handled {
		t.Fatalf("billing has handled %d events, want %d", met, handled)
	}
}

// events reads all events from the topic, and makes billing forget them.
func (s *stand) events(t testing.TB) []billing.Event {
	t.Helper()
	s.db.Exec(t, `TRUNCATE inbox, inbox_position, invoices`)
	var events []billing.Event
	for _, record := range kafkatest.Read(t, s.broker.Addrs(), kafkatest.Count(s.records()), s.topic) {
		e, err := billing.Parse(record)
		must(t, "read a record", err)
		events = append(events, e)
	}
	return events
}

// testDelayInTheConsumer gives billing the events of each order the other way round, as a queue of events to be tried
// again may do. Each must be billed, and none may bring an older state back.
func (s *stand) testDelayInTheConsumer(t *testing.T) {
	db := s.open(t)
	for _, e := range slices.Backward(s.events(t)) {
		if _, err := billing.Apply(wait.Context(t, patience), db, e); err != nil {
			t.Fatalf("event %d of order %s: %v", e.Sequence, e.Order, err)
		}
	}
	s.mustAgree(t)
}

// testTwiceAtOnce gives every event to two instances of billing at the same time, as a rebalance of the group can do.
func (s *stand) testTwiceAtOnce(t *testing.T) {
	dbs := []*sql.DB{s.open(t), s.open(t)}
	for _, e := range s.events(t) {
		fresh := make([]bool, len(dbs))
		var g errgroup.Group
		for i, db := range dbs {
			g.Go(func() (err error) {
				fresh[i], err = billing.Apply(wait.Context(t, patience), db, e)
				return err
			})
		}
		must(t, "bill an event twice", g.Wait())
		if fresh[0] == fresh[1] {
			t.Errorf("event %d of order %s: new for both is %v", e.Sequence, e.Order, fresh[0])
		}
	}
	s.mustAgree(t)
}
