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

const (
	// followIntervals is after how many intervals a standby looks for the leader's first dead letter.
	followIntervals = 3
	maxIDs          = 5
)

// Config configures a Watcher.
type Config struct {
	Dial    pgsession.Dialer
	Store   progress.Store
	Tracker *progress.DeadLetters // that of Store
	Leads   func() bool           // only the leader changes the progress rows
	// Follows reports that another relay leads, and may open dead letters. It may be nil.
	Follows  func() bool
	IDColumn string // "" for no ids
	Interval time.Duration
	Log      zerolog.Logger
}

// Watcher keeps the number of open dead letters current.
type Watcher struct {
	cfg    Config
	tables map[uint32]progress.OpenCount // the last counts, which belong to Run
	open   atomic.Pointer[int64]
	ids    atomic.Pointer[[]string]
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

// IDs returns the ids of a few open dead letters. It is safe for concurrent use.
func (w *Watcher) IDs() []string {
	if ids := w.ids.Load(); ids != nil {
		return *ids
	}
	return nil
}

// Run counts until ctx is done. A failure keeps the last value, so that an outage does not resolve the alert.
func (w *Watcher) Run(ctx context.Context) {
	for {
		select {
		case <-w.cfg.Tracker.Listed():
			w.countWhileListed(ctx)
		case <-time.After(followIntervals * w.cfg.Interval):
			w.followLeader(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// followLeader reads the progress rows, which tells the Tracker whether they list dead letters.
func (w *Watcher) followLeader(ctx context.Context) {
	if w.cfg.Follows == nil || !w.cfg.Follows() {
		return
	}
	if _, err := pgsession.Query(ctx, w.cfg.Dial, pgsession.DefaultTimeout, w.cfg.Store.Summarize); err != nil {
		w.cfg.Log.Debug().Err(err).Msg("cannot look for the leader's dead letters") // a standby reports a lost connection itself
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
	var ids []string
	for _, set := range sets {
		count, err := w.countTable(ctx, conn, set)
		tables[set.OID] = count
		open += count.Rows
		errs = append(errs, err)
		if err == nil && len(ids) < maxIDs && w.cfg.IDColumn != "" {
			ids = append(ids, w.identify(ctx, conn, set, maxIDs-len(ids))...)
		}
	}
	w.ids.Store(&ids)
	w.tables = tables
	w.open.Store(&open)
	return errors.Join(errs...)
}

// identify returns no ids after a failure, which must not put the count in doubt.
func (w *Watcher) identify(ctx context.Context, conn *pgx.Conn, set progress.OpenSet, limit int) []string {
	ids, err := w.cfg.Store.OpenIDs(ctx, conn, set, w.cfg.IDColumn, limit)
	if err != nil {
		w.cfg.Log.Debug().Err(err).Msg("cannot identify the open dead letters")
	}
	return ids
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
