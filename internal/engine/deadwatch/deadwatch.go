// Package deadwatch counts a relay's open dead letters. A redrive or a DELETE closes them without the relay's
// knowledge, so it queries the database, but only while the progress rows list any.
package deadwatch

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Interval leaves Prometheus enough time to resolve the alert within a minute of a redrive.
const Interval = 10 * time.Second

// Config configures a Watcher.
type Config struct {
	Dial     pgsession.Dialer
	Store    progress.Store
	Tracker  *progress.DeadLetters // that of Store
	Leads    func() bool           // only the leader changes the progress rows
	Interval time.Duration
	Log      zerolog.Logger
}

// Watcher keeps the number of open dead letters current.
type Watcher struct {
	cfg    Config
	tables map[uint32]progress.OpenCount // the last counts, which belong to Run
	open   atomic.Pointer[int64]
}

// New returns a Watcher. It does not connect.
func New(cfg Config) *Watcher { return &Watcher{cfg: cfg} }

// Open returns the number of open dead letters, or nil if it is unknown. It is safe for concurrent use.
func (w *Watcher) Open() *int64 {
	if w.cfg.Tracker.NoneListed() {
		return new(int64(0))
	}
	return w.open.Load()
}

// Run counts until ctx is done. A failure keeps the last value, so that an outage does not resolve the alert.
func (w *Watcher) Run(ctx context.Context) {
	for {
		select {
		case <-w.cfg.Tracker.Listed():
			w.countWhileListed(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (w *Watcher) countWhileListed(ctx context.Context) {
	failures := logging.NewRepeated(w.cfg.Log, "cannot count the open dead letters", "the open dead letters are counted again")
	for {
		err := pgsession.WithConn(ctx, w.cfg.Dial, pgsession.DefaultTimeout, w.count)
		if err == nil {
			failures.Recovered()
			if len(w.tables) == 0 {
				return
			}
		} else if ctx.Err() == nil {
			failures.Failed(err)
		}
		if backoff.Sleep(ctx, w.cfg.Interval) != nil {
			return
		}
	}
}

func (w *Watcher) count(ctx context.Context, conn *pgx.Conn) error {
	sets, err := w.readSets(ctx, conn)
	if err != nil {
		return err
	}
	tables := make(map[uint32]progress.OpenCount, len(sets))
	var open int64
	var errs []error
	for _, set := range sets {
		count, err := w.countTable(ctx, conn, set)
		tables[set.OID] = count
		open += count.Rows
		errs = append(errs, err)
	}
	w.tables = tables
	w.open.Store(&open)
	return errors.Join(errs...)
}

func (w *Watcher) readSets(ctx context.Context, conn *pgx.Conn) (sets []progress.OpenSet, _ error) {
	err := pgsession.Tx{ReadOnly: true, LockTimeout: time.Second}.Run(ctx, conn, func(ctx context.Context) error {
		// Without this check, a revoked privilege would look like the absence of dead letters.
		access, err := progress.ReadAccess(ctx, conn, w.cfg.Store.Table, "")
		if err != nil {
			return err
		}
		if err := access.Check(progress.ToRead); err != nil {
			return err
		}
		sets, err = w.cfg.Store.OpenSets(ctx, conn)
		return err
	})
	return sets, err
}

// countTable returns a count even with an error: a table that cannot be read is assumed to have a dead letter still.
func (w *Watcher) countTable(ctx context.Context, conn *pgx.Conn, set progress.OpenSet) (progress.OpenCount, error) {
	previous := w.tables[set.OID]
	count, err := w.cfg.Store.CountOpen(ctx, conn, set)
	if err != nil {
		return progress.OpenCount{Rows: max(previous.Rows, 1)}, err
	}
	// A streamed row can be acknowledged just before it becomes visible, so one count does not prove that it was deleted.
	if count.Deleted != "" && count.Deleted == previous.Deleted && w.cfg.Leads() {
		err = w.cfg.Store.ForgetDeleted(ctx, conn, set.OID, count.Deleted)
	}
	return count, err
}
