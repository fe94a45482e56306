package polling

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// A table can be relayed by polling and from the WAL by turns, while applications write.
// Its row of progress names the mode, and one UPDATE changes that, so a relay that
// ends at any moment leaves a row that is true.

// Mode is how a table is relayed.
type Mode string

// What Mode can be, as the column mode has it.
const (
	NoMode  Mode = "" // there is no row: a relay from the WAL needs none
	Polls   Mode = "polling"
	Streams Mode = "replication"
)

// ModeOf asks the progress table. All rows of a relay say the same.
func ModeOf(ctx context.Context, cfg Config) (Mode, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := cfg.Dial(ctx)
	if err != nil {
		return NoMode, err
	}
	defer replication.CloseSQL(conn) //nolint:errcheck // nothing depends on it
	var there bool
	var mode Mode
	// By the catalog, which a role may read that has no right on the schema.
	err = conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		WHERE n.nspname = $1 AND c.relname = $2)`, cfg.Progress.Schema, cfg.Progress.Table).Scan(&there)
	if err == nil && there {
		err = conn.QueryRow(ctx, `SELECT coalesce(max(mode), '') FROM `+cfg.Progress.SQL()+` WHERE name = $1`, cfg.Name).Scan(&mode)
	}
	if err != nil && replication.Reason(err) == "privilege" {
		role := replication.Quote(conn.Config().User)
		err = remedy(err, "GRANT USAGE ON SCHEMA "+replication.Quote(cfg.Progress.Schema)+" TO "+role, "GRANT SELECT ON "+cfg.Progress.SQL()+" TO "+role)
	}
	if err != nil {
		return NoMode, fmt.Errorf("ask %s how the outbox is relayed: %w", cfg.Progress, err)
	}
	return mode, nil
}

// Crossing is what a relay that reads the WAL knows of the turns before and after its
// own. Done is called by the stream's goroutine, Leave beside it, and Finish after it.
type Crossing struct {
	cfg    Config
	conn   *pgx.Conn
	tables map[uint32]*crossed
}

// crossed is one table. Its row says what was relayed by polling, of transactions that committed before row.until: later,
// numbers may have been used again.
type crossed struct {
	table
	row
	sent progress // positions that the stream has brought since this began
	rel  *schema.Relation
	at   int // index of the position's column in rel, -1 for none
}

// Cross begins a relay's turn to read the WAL. It must be called when the stream has
// begun, which only one relay can, and before its first row.
func Cross(ctx context.Context, cfg Config) (*Crossing, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := cfg.Dial(ctx)
	if err != nil {
		return nil, err
	}
	c := &Crossing{cfg: cfg, conn: conn, tables: make(map[uint32]*crossed)}
	if err := c.begin(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close gives the connection back. A nil Crossing has none.
func (c *Crossing) Close() {
	if c != nil {
		replication.CloseSQL(c.conn) //nolint:errcheck // nothing depends on it
	}
}

// Past reports whether a stream from this position has nothing that was polled.
func (c *Crossing) Past(confirmed pglogrepl.LSN) bool {
	for _, t := range c.tables {
		if confirmed < t.until {
			return false
		}
	}
	return true
}

func (c *Crossing) begin(ctx context.Context) error {
	tables, err := c.cfg.tablesOf(ctx, c.conn)
	if err != nil {
		return err
	}
	for _, t := range tables {
		c.tables[t.oid] = &crossed{table: *t, sent: progress{done: t.last}}
	}
	taken, err := c.cfg.take(ctx, c.conn, Streams, 0, c.oids()) // the slot lets in only one, so there is no lease
	if err == nil && len(taken) == 0 {
		err = errLeaseLost
	}
	for oid, row := range taken {
		c.tables[oid].row = row
	}
	return err
}

func (c *Crossing) oids() []uint32 { return slices.Collect(maps.Keys(c.tables)) }

// Done notes a row of the transaction that committed at lsn, and reports whether it was
// relayed by polling already.
func (c *Crossing) Done(rel *schema.Relation, values []schema.Datum, lsn pglogrepl.LSN) (bool, error) {
	t := c.tables[rel.OID]
	if t == nil {
		return false, nil
	}
	if t.rel != rel {
		t.rel, t.at = rel, rel.Index(c.cfg.Position)
	}
	if t.at < 0 { // written before there was a position, so nobody polls it
		return false, nil
	}
	at, err := parse(values[t.at])
	if err != nil {
		return false, fmt.Errorf("column %s of %s: %w", c.cfg.Position, rel, err)
	}
	t.sent.row(at)
	return lsn < t.until && t.row.has(at), nil
}

// Leave waits until no transaction is left that may have taken a position before this
// turn began, and returns the position in the WAL behind all of them: when the stream
// is past it, it may end. waiting is told, now and then, how many there are.
func (c *Crossing) Leave(ctx context.Context, waiting func(transactions int)) (pglogrepl.LSN, error) {
	var w writers
	for {
		gone, err := w.gone(ctx, c.conn, c.oids())
		if err != nil {
			return 0, err
		}
		if gone {
			break
		}
		waiting(len(w.left))
		if err := wait(ctx, ctx, gapEvery); err != nil {
			return 0, err
		}
	}
	var barrier string
	for _, t := range c.tables {
		err := c.conn.QueryRow(ctx, c.cfg.fill(`UPDATE $progress SET version = version + 1 WHERE name = $1 AND outbox = $2::oid AND owner = $3 AND version = $4
			RETURNING pg_current_wal_insert_lsn()::text`), c.cfg.Name, t.oid, c.cfg.Owner, t.version).Scan(&barrier)
		if errors.Is(err, pgx.ErrNoRows) {
			return 0, errLeaseLost
		}
		if err != nil {
			return 0, fmt.Errorf("mark the end of what is read from the WAL: %w", err)
		}
		t.version++
	}
	return pglogrepl.ParseLSN(barrier)
}

// Finish gives the turn to polling. The stream must have ended after what Leave has
// returned, and everything that it has brought be acknowledged.
func (c *Crossing) Finish(ctx context.Context) error {
	var records []record
	for _, t := range c.tables {
		records = append(records, record{&t.table, t.version, &t.sent, true})
	}
	return c.cfg.leave(ctx, c.conn, Polls, records)
}

// leave is a Source's way to the end of its turn.
type leave struct {
	asked   atomic.Bool
	writers writers   // who might insert when it was asked
	askedAt time.Time // when it was last looked
	more    bool      // the tables may have more rows than were read in this round
	left    bool      // nothing is left to be read
}

// HandOver asks for the end of the turn: there is a slot from now on that brings
// everything that commits. Run returns when nothing is left from before, and Finish then
// gives the turn to the WAL. Any goroutine may call it.
func (s *Source) HandOver() { s.leave.asked.Store(true) }

// mayLeave reports whether the next read is the last if it brings all there is. A
// commit from before the slot may still be on its way to be seen, as where it waits for
// a standby: only when everybody is gone who held the table's lock, a read has it.
func (s *Source) mayLeave(ctx context.Context) (bool, error) {
	l := &s.leave
	if !l.asked.Load() || time.Since(l.askedAt) < gapEvery {
		return false, nil
	}
	l.askedAt = time.Now()
	gone, err := l.writers.gone(ctx, s.conn, s.tables())
	if err == nil && !gone {
		s.report.WaitingToLeave(len(l.writers.left))
	}
	return gone, err
}
