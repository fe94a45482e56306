package polling

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
)

// errLeaseLost is returned when another relay has taken over, or the server is not the
// one that it was: what this process remembers counts for nothing then.
var errLeaseLost = replication.Transient.Problem("lease_lost", "another relay has taken the lease or changed the mode, or the database has gone back in time; beginning again with what the progress table says")

// A table's row of progress says how far it is relayed, who is responsible, and until when.

// row is one that this process has taken.
type row struct {
	version int64
	progress
	owner string        // before
	until pglogrepl.LSN // filter_until; 0 for none
}

// takeSQL takes the rows of all tables or of none. It skips those that somebody is
// changing, so nobody waits for it.
const takeSQL = `WITH free AS MATERIALIZED (
	SELECT outbox, owner FROM $progress WHERE name = $1 AND outbox = ANY ($4::oid[]) AND mode = $5 AND (lease_until < clock_timestamp() OR owner = $2) FOR UPDATE SKIP LOCKED
)
UPDATE $progress r SET owner = $2, version = r.version + 1, lease_until = clock_timestamp() + $3 FROM free
WHERE r.name = $1 AND r.outbox = free.outbox AND (SELECT count(*) FROM free) = cardinality($4::oid[])
RETURNING r.outbox::oid, r.version, r.done, r.gap_lo, r.gap_hi, coalesce(free.owner, ''), coalesce(filter_until, '0/0')::text`

// take takes the rows, by the tables' OIDs, if it is a mode's turn and nobody has a lease. There are none if not.
func (c *Config) take(ctx context.Context, conn *pgx.Conn, mode Mode, lease time.Duration, tables []uint32) (map[uint32]row, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	taken := make(map[uint32]row)
	var oid uint32
	var r row
	var lo, hi []int64
	err := replication.EachRow(ctx, conn, []any{&oid, &r.version, &r.done, &lo, &hi, &r.owner, &r.until}, func() error {
		r.gaps = nil
		for i := range min(len(lo), len(hi)) {
			r.gaps = append(r.gaps, span{lo[i], hi[i]})
		}
		taken[oid] = r
		return nil
	}, c.fill(takeSQL), c.Name, c.Owner, lease, tables, string(mode))
	if err != nil {
		return nil, passing(fmt.Errorf("take the turn: %w", err))
	}
	return taken, nil
}

// lead waits until this process has the lease.
func (s *Source) lead(ctx context.Context) error {
	for {
		leads, err := s.take(ctx)
		if err != nil || leads {
			return err
		}
		owner, left, err := s.leader(ctx)
		if err != nil {
			return err
		}
		s.report.WaitingForLease(owner, left)
		// With jitter, so that those who wait do not ask in step.
		if err := wait(ctx, ctx, s.cfg.Lease/20+rand.N(s.cfg.Lease/20)); err != nil {
			return err
		}
	}
}

func (s *Source) take(ctx context.Context) (bool, error) {
	asked := time.Now()
	taken, err := s.cfg.take(ctx, s.conn, Polls, s.cfg.Lease, s.tables())
	if err != nil || len(taken) == 0 {
		return false, err
	}
	before := ""
	for _, o := range s.outboxes {
		r := taken[o.oid]
		o.version, o.writtenAt, before = r.version, asked, r.owner
		o.read, o.acked = r.progress, progress{done: r.done, gaps: slices.Clone(r.gaps)}
	}
	if before != "" && before != s.cfg.Owner {
		s.report.TookOver(before)
	}
	return true, nil
}

// leader names who keeps this process from the lease.
func (s *Source) leader(ctx context.Context) (owner string, left time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	err = s.conn.QueryRow(ctx, s.cfg.fill(`SELECT coalesce(owner, ''), greatest(lease_until - clock_timestamp(), '0') FROM $progress
		WHERE name = $1 AND lease_until <> '-infinity' ORDER BY lease_until DESC LIMIT 1`), s.cfg.Name).Scan(&owner, &left)
	if errors.Is(err, pgx.ErrNoRows) {
		err = nil // given back meanwhile
	}
	if err != nil {
		return "", 0, fmt.Errorf("ask who has the lease: %w", err)
	}
	return owner, left, nil
}

// record is what a row of progress is to say.
type record struct {
	of      *table
	version int64 // that the row must have
	at      *progress
	begun   bool // the rows from before are done with
}

// noteSQL changes a row that is as this process left it. $8 is the mode from now on, and $9 the lease, NULL to give it back.
const noteSQL = `UPDATE $progress SET version = version + 1, done = $5, gap_lo = $6::text::int8[], gap_hi = $7::text::int8[], fresh = fresh AND NOT $10,
	filter_until = CASE WHEN mode = $8 THEN filter_until WHEN $8 = 'replication' THEN pg_current_wal_insert_lsn() END, mode = $8,
	owner = CASE WHEN $9::interval IS NOT NULL THEN owner END, lease_until = coalesce(clock_timestamp() + $9::interval, '-infinity')
	WHERE name = $1 AND outbox = $2::oid AND owner = $3 AND version = $4`

// note writes a record.
func (c *Config) note(ctx context.Context, conn *pgx.Conn, r record, mode Mode, lease *time.Duration) error {
	lo, hi := r.at.arrays()
	tag, err := conn.Exec(ctx, c.fill(noteSQL), c.Name, r.of.oid, c.Owner, r.version, r.at.done, string(lo), string(hi), string(mode), lease, r.begun)
	if err != nil {
		return passing(fmt.Errorf("note the progress of %s: %w", r.of, err))
	}
	if tag.RowsAffected() == 0 {
		return errLeaseLost
	}
	return nil
}

// leave gives the lease of all tables back, or of none, and the turn to a mode.
func (c *Config) leave(ctx context.Context, conn *pgx.Conn, to Mode, records []record) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SET LOCAL synchronous_commit = on`); err != nil {
			return err
		}
		for _, r := range records {
			if err := c.note(ctx, conn, r, to, nil); err != nil {
				return err
			}
		}
		return nil
	})
}

// write notes what is acknowledged, and renews the lease.
func (s *Source) write(ctx context.Context, o *outbox) error {
	ctx, cancel := asking(ctx)
	defer cancel()
	asked := time.Now()
	if err := s.cfg.note(ctx, s.conn, o.record(), Polls, &s.cfg.Lease); err != nil {
		return err
	}
	o.wrote(asked)
	return nil
}

// keep writes for the tables whose lease or acknowledgements are due.
func (s *Source) keep(ctx context.Context) error {
	for _, o := range s.outboxes {
		age := time.Since(o.writtenAt)
		if age < s.cfg.Lease/3 && !(o.unwritten && age > writeAfter) {
			continue
		}
		if err := s.write(ctx, o); err != nil {
			return err
		}
	}
	s.fence()
	return nil
}

// fence moves the time at which nothing may be sent any more: the shortest lease, as
// counted by this process from before it was asked for, less a tenth.
func (s *Source) fence() {
	first := slices.MinFunc(s.outboxes, func(a, b *outbox) int { return a.writtenAt.Compare(b.writtenAt) })
	until := first.writtenAt.Add(s.cfg.Lease - s.cfg.Lease/10)
	s.until.Store(&until)
}

// Leads reports whether the lease still holds by this process's clock. Rows that
// were handed on may be sent only while it does: a process that was frozen for longer
// must not send old events after another relay has sent new ones. Any goroutine may ask.
func (s *Source) Leads() bool { return time.Now().Before(*s.until.Load()) }
