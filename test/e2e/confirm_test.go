package e2e_test

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// holdProduce keeps produce requests for the even partitions from being appended and answered, until release is called
// or the test ends. held is readable once there is one.
func (r *rig) holdProduce(t testing.TB) (held <-chan struct{}, release func()) {
	t.Helper()
	released, arrived := make(chan struct{}), make(chan struct{}, 1)
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	r.brokers.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		r.brokers.KeepControl()
		if !hasEven(req.(*kmsg.ProduceRequest)) {
			return nil, nil, false
		}
		r.brokers.SleepControl(func() {
			select {
			case arrived <- struct{}{}:
			default:
			}
			<-released
		})
		return nil, nil, false
	})
	return arrived, release
}

func hasEven(req *kmsg.ProduceRequest) bool {
	return slices.ContainsFunc(req.Topics, func(topic kmsg.ProduceRequestTopic) bool {
		return slices.ContainsFunc(topic.Partitions, func(p kmsg.ProduceRequestTopicPartition) bool { return p.Partition%2 == 0 })
	})
}

// await waits for a channel.
func await(t testing.TB, what string, ch <-chan struct{}) {
	t.Helper()
	select {
	case <-ch:
	case <-wait.Context(t, patience).Done():
		t.Fatalf("not so yet: %s", what)
	}
}

// placed are the options for the table of a spread rig.
var placed = []string{"-table.fields.additional.placement", "part:partition"}

// newSpreadRig has two brokers, one of which leads the even partitions, the other the odd ones, and a table whose rows
// say where they go.
func newSpreadRig(t testing.TB) *rig {
	t.Helper()
	r := newRig(t, setup{fake: []kfake.Opt{kfake.NumBrokers(2)},
		table: `CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload text, part int)`})
	for partition := range int32(partitions) {
		if err := r.brokers.MoveTopicPartition(r.topics()[0], partition, partition%2); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// insertInto commits a row for a partition, with the partition's number as key.
func (r *rig) insertInto(t testing.TB, partition int) judge.Committed {
	t.Helper()
	c := judge.Committed{ID: outbox.NewID(), Key: strconv.Itoa(partition), Topic: r.topics()[0], Hash: judge.Hash([]byte("x"))}
	r.run(t, `INSERT INTO outbox VALUES ($1, $2, $3, 'Changed', 'x', $4)`, c.ID, r.types[0], c.Key, partition)
	return c
}

// TestOnlyWhatKafkaHasIsConfirmed holds the acknowledgements of one broker, while those of the other come for later
// transactions. Whatever happens meanwhile, confirming the held event would lose it in a crash.
func TestOnlyWhatKafkaHasIsConfirmed(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name      string
		meanwhile func(t *testing.T, r *rig, p *proctest.Relay)
	}{
		{"keepalives with ever higher positions", func(t *testing.T, r *rig, _ *proctest.Relay) {
			r.run(t, `CREATE TABLE other AS SELECT repeat('x', 1000) FROM generate_series(1, 1000)`)
		}},
		{"new sessions", func(t *testing.T, r *rig, p *proctest.Relay) {
			for range 2 {
				mark := p.Mark()
				r.run(t, `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = $1`, r.slot)
				p.Await(t, mark, "streaming")
			}
		}},
		{"a stop", func(t *testing.T, r *rig, p *proctest.Relay) {
			p.Send(t, syscall.SIGTERM)
			p.MustEnd(t, exitUnconfirmed, "shutdown.timeout")
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			r := newSpreadRig(t)
			held, release := r.holdProduce(t)
			p := r.stream(t, append(placed, "-status.update.interval.ms", "100", "-shutdown.timeout", "1s")...)
			rows := []judge.Committed{r.insertInto(t, 0)}
			first := scalar[string](t, r, `SELECT pg_current_wal_insert_lsn()::text`)
			rows = append(rows, r.insertInto(t, 1))
			await(t, "a request is held", held)
			r.arrive(t, rows[1:])
			test.meanwhile(t, r, p)
			throughout(t, time.Second, r.holds(`confirmed_flush_lsn < $1::text::pg_lsn`, first))
			if p.Running() {
				p.Kill(t)
			}
			release()
			nothingLost(t, r.finish(t, r.stream(t, placed...), rows))
		})
	}
}

// TestSlowBrokerDoesNotCostTheConnection holds a big transaction for longer than wal_sender_timeout, with the relay's
// memory full. Without status updates meanwhile the server would cut the connection, and all would begin anew.
func TestSlowBrokerDoesNotCostTheConnection(t *testing.T) {
	t.Parallel()
	const size = 20_000
	r := newRig(t, setup{fake: []kfake.Opt{}})
	r.run(t, `ALTER DATABASE `+r.db.Name+` SET wal_sender_timeout = '5s'`)
	held, release := r.holdProduce(t)
	p := r.stream(t, "-max.queue.size.in.bytes", "1048576", "-status.update.interval.ms", "500")
	pid := scalar[int](t, r, `SELECT active_pid FROM pg_replication_slots WHERE slot_name = $1`, r.slot)
	err := load.Backlog(wait.Context(t, patience), load.BacklogConfig{DSN: r.db.DSN, Rows: size, RowsPerTxn: size, AggregateTypes: r.types})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "a request is held", held)
	throughout(t, 11*time.Second, func(ctx context.Context) error { return r.holds(`active_pid = $1`, pid)(ctx) })
	release()
	once(t, r.finish(t, p, r.committed(t)))
}
