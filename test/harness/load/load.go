// Package load writes outbox rows as applications do: concurrent transactions of several sizes, some rolled back,
// savepoints, several keys in one transaction. It promises that the version in each payload rises in commit order for
// each aggregate type and key, also when the server stops or crashes in the middle, so that ReadTable can tell what must
// have arrived, in which order.
package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// Config says what to write.
type Config struct {
	DSN string

	Writers int // concurrent transactions. Defaults to 4
	MaxRows int // a transaction has 1 to MaxRows rows. Defaults to 20
	Rows    int // the writers stop when so many rows are committed; 0 = only with ctx
	Keys    int // aggregate ids per type. Defaults to 1000

	AggregateTypes []string // Defaults to "order" and "customer"
	KeyPrefix      string   // precedes each aggregate id, so that several loads can share a topic
	DefaultIDs     bool     // the table's default supplies the id, as for a serial column; otherwise it is a random uuid
	PayloadBytes   int      // about the size of a payload. Defaults to 100
	LargestPayload int      // sizes are drawn from PayloadBytes to this, each order of magnitude alike; 0 = all PayloadBytes

	// DeleteRows deletes each row in the transaction that inserts it, as Debezium's usual writer does. The events then
	// exist only in the WAL, so ReadTable finds none of them.
	DeleteRows bool

	RollbackShare  float64 // of transactions, 0 to 1
	SavepointShare float64 // of the parts of a transaction (1 to 4), and of the halves of such parts, 0 to 1; half of these savepoints are rolled back
	HugeShare      float64 // of transactions, 0 to 1: these have up to HugeRows rows
	HugeRows       int

	RowsPerSecond float64 // of all writers together; 0 = as fast as they can
	Seed          uint64  // makes the choices repeatable, not the interleaving
}

func (c Config) withDefaults() Config {
	if c.Writers == 0 {
		c.Writers = 4
	}
	if c.MaxRows == 0 {
		c.MaxRows = 20
	}
	if c.Keys == 0 {
		c.Keys = 1000
	}
	if len(c.AggregateTypes) == 0 {
		c.AggregateTypes = []string{"order", "customer"}
	}
	if c.PayloadBytes == 0 {
		c.PayloadBytes = 100
	}
	return c
}

// Load is a set of writers. Run may be called once; the other methods may be called at any time by several goroutines.
type Load struct {
	config Config
	rows   atomic.Int64 // committed
}

// New makes writers; nothing happens before Run.
func New(config Config) *Load { return &Load{config: config.withDefaults()} }

// Rows is the number of rows that were committed so far, as far as the server has said so.
func (l *Load) Rows() int { return int(l.rows.Load()) }

// Run creates the tables that are missing and writes until Config.Rows rows are committed or ctx ends, neither of which
// is an error. A connection that breaks is replaced, again and again, so that the load survives a restart of the server;
// statements that the server refuses for another reason than its own state are returned as errors. A transaction that
// has begun when ctx ends is completed.
func (l *Load) Run(ctx context.Context) error {
	if err := prepare(ctx, l.config); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for i := range l.config.Writers {
		w := &writer{load: l, random: rand.New(rand.NewPCG(l.config.Seed, uint64(i)))}
		group.Go(func() error { return w.run(ctx) })
	}
	return group.Wait()
}

// done reports whether the wanted number of rows is committed.
func (l *Load) done() bool { return l.config.Rows > 0 && l.Rows() >= l.config.Rows }

// WaitRows waits until n rows are committed. It looks every 10 ms: writers should not have to signal.
func (l *Load) WaitRows(ctx context.Context, n int) error {
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for l.Rows() < n {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for %d committed rows, %d are: %w", n, l.Rows(), context.Cause(ctx))
		}
	}
	return nil
}
