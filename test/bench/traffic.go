package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// traffic writes numbered rows and notes when their records arrive. The number is the row's key.
type traffic struct {
	dsn      string
	tables   []string // written in turn
	consumer *kgo.Client
	epoch    time.Time
	rows     []row
	written  int             // the number of the next row
	arrivals chan struct{}   // has room for one, and one in it when records have arrived
	consumed chan struct{}   // closed at the end
	exited   <-chan struct{} // closed when the program that delivers the rows has exited
}

// row holds nanoseconds since the epoch, 0 for what has not happened.
type row struct{ sent, arrived atomic.Int64 }

// newTraffic starts to consume a topic. Row 0 is a record of its own, which shows that from now on consuming costs no more
// than a record's way. The caller must call close.
func newTraffic(ctx context.Context, dsn string, brokers []string, topic string, rows int) (*traffic, error) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(100*time.Millisecond)) // for which partitions that the first request has left out wait, too
	if err != nil {
		return nil, err
	}
	t := &traffic{
		dsn: dsn, tables: []string{"outbox"}, consumer: consumer, epoch: time.Now(), rows: make([]row, rows), written: 1,
		arrivals: make(chan struct{}, 1), consumed: make(chan struct{}),
	}
	go t.consume()
	t.rows[0].sent.Store(t.now())
	err = consumer.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("0")}).FirstErr()
	if err == nil {
		err = t.awaitAll(ctx)
	}
	if err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

func (t *traffic) close() {
	t.consumer.Close()
	<-t.consumed
}

func (t *traffic) now() int64 { return int64(time.Since(t.epoch)) }

func (t *traffic) consume() {
	defer close(t.consumed)
	for {
		fetches := t.consumer.PollFetches(context.Background()) // until the client is closed
		if fetches.IsClientClosed() {
			return
		}
		now := t.now()
		fetches.EachRecord(func(r *kgo.Record) {
			if n, err := strconv.Atoi(string(r.Key)); err == nil && n < len(t.rows) {
				t.rows[n].arrived.CompareAndSwap(0, now) // later ones are repeats
			}
		})
		select {
		case t.arrivals <- struct{}{}:
		default:
		}
	}
}

// await waits until records have arrived that satisfy done.
func (t *traffic) await(ctx context.Context, done func() bool) error {
	for !done() {
		select {
		case <-t.arrivals:
		case <-t.exited:
			return errors.New("exited before all records had arrived")
		case <-ctx.Done():
			return fmt.Errorf("wait for records: %w", context.Cause(ctx))
		}
	}
	return nil
}

// awaitAll waits for every row that was committed.
func (t *traffic) awaitAll(ctx context.Context) error {
	return t.await(ctx, func() bool {
		for i := range t.rows {
			if t.rows[i].sent.Load() > 0 && t.rows[i].arrived.Load() == 0 {
				return false
			}
		}
		return true
	})
}

// firstSentAfter is the first arrival of a row that was sent after a time; 0 if there was none.
func (t *traffic) firstSentAfter(after int64) int64 {
	earliest := int64(0)
	for i := len(t.rows) - 1; i > 0; i-- {
		sent, arrived := t.rows[i].sent.Load(), t.rows[i].arrived.Load()
		if sent > after && arrived > 0 && (earliest == 0 || arrived < earliest) {
			earliest = arrived
		}
	}
	return earliest
}

// delays are median and 99th percentile of the milliseconds from commit to consumed, from row number from on.
func (t *traffic) delays(from int) (median, tail float64) {
	var all []float64
	for i := from; i < t.written; i++ {
		all = append(all, float64(t.rows[i].arrived.Load()-t.rows[i].sent.Load())/1e6)
	}
	return percentile(all, 0.50), percentile(all, 0.99)
}

// percentile sorts values, which must not be empty.
func percentile(values []float64, share float64) float64 {
	slices.Sort(values)
	return values[int(math.Ceil(share*float64(len(values))))-1]
}

// highestLatency is the longest time from commit to consumed, from row number from on.
func (t *traffic) highestLatency(from int) (highest time.Duration) {
	for i := from; i < t.written; i++ {
		highest = max(highest, time.Duration(t.rows[i].arrived.Load()-t.rows[i].sent.Load()))
	}
	return highest
}

// write commits rows one by one at a rate per second, as many as there is room for at most, until ctx ends, which is no
// error. Rows that are late are written as soon as possible.
func (t *traffic) write(ctx context.Context, rate, rows int) error {
	from := t.written
	t.written = min(from+rows, len(t.rows))
	err := atRate(ctx, t.dsn, rate, t.written-from, func(ctx context.Context, conn *pgx.Conn, n int) error { return t.commit(ctx, conn, from+n) })
	for t.written > from && t.rows[t.written-1].sent.Load() == 0 { // ctx ended before these rows
		t.written--
	}
	return err
}

// atRate runs transactions 0 to count-1 at a rate per second, on as many connections as that needs. It returns nil when ctx ends.
func atRate(ctx context.Context, dsn string, rate, count int, commit func(ctx context.Context, conn *pgx.Conn, n int) error) error {
	const perConnection = 500 // rows per second, which one connection manages also on a busy machine
	connections, began := 1+(rate-1)/perConnection, time.Now()
	group, ctx := errgroup.WithContext(ctx)
	for i := range connections {
		group.Go(func() error {
			conn, err := pgx.Connect(context.WithoutCancel(ctx), dsn)
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			for n := i; n < count; n += connections {
				due := began.Add(time.Duration(n) * time.Second / time.Duration(rate))
				select {
				case <-time.After(time.Until(due)):
				case <-ctx.Done():
					return nil
				}
				if err := commit(context.WithoutCancel(ctx), conn, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

var payload = jsonOfSize(300)

func jsonOfSize(bytes int) string {
	return `{"pad": "` + strings.Repeat("x", bytes-len(`{"pad": ""}`)) + `"}`
}

// commit inserts row n. Its time begins just before COMMIT is sent, so that the commit is a part of it.
func (t *traffic) commit(ctx context.Context, conn *pgx.Conn, n int) error {
	tx, err := conn.Begin(ctx)
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, `INSERT INTO `+t.tables[n%len(t.tables)]+` (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), 'type-00', $1, 'Changed', $2)`, strconv.Itoa(n), payload)
	if err != nil {
		return err
	}
	t.rows[n].sent.Store(t.now())
	return tx.Commit(ctx)
}
