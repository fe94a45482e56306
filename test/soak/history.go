package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// historyKinds put another server's data behind the address that all know.
func historyKinds() []*kind {
	uses := append(append([]string{}, database...), catalog...) // what the catalog says goes back, too
	return []*kind{
		{name: "volume-put-back", alone: true, uses: uses, weight: 3, late: true, do: putBack},
		{name: "switchover", alone: true, uses: uses, weight: 3, late: true, do: switchOver},
	}
}

// historyTimeout is for a few starts and stops of a server on a busy machine.
const historyTimeout = 2 * time.Minute

// putBack stops the server and gives it the data that it had a moment ago, as from a snapshot of its disk. What was
// committed in between is forgotten, though Kafka may have it.
func putBack(ctx context.Context, r *round, f fault) (err error) {
	s := r.stand.postgres
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), historyTimeout)
	defer cancel()
	earlier, err := r.copyServer(ctx, pgserver.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, earlier.Close()) }()
	if err := earlier.Stop(ctx, pgserver.Fast); err != nil {
		return fmt.Errorf("stop the copy: %w", err)
	}
	pause(ctx, f.lasts)
	if err := s.Stop(ctx, []pgserver.Mode{pgserver.Fast, pgserver.Immediate}[f.lot%2]); err != nil {
		return fmt.Errorf("stop PostgreSQL: %w", err)
	}
	if err := errors.Join(s.Exchange(earlier), s.Start(ctx), earlier.Start(ctx)); err != nil {
		return err
	}
	r.past, err = load.ReadTable(ctx, earlier.DSN(r.name))
	r.note("the volume is put back; the other one has %d rows", len(r.past))
	return err
}

// copyServer stops the server for a copy with its slots: a snapshot of the disk, or what Patroni makes of a standby.
func (r *round) copyServer(ctx context.Context, config pgserver.Config) (*pgserver.Server, error) {
	s := r.stand.postgres
	if err := s.Stop(ctx, pgserver.Fast); err != nil {
		return nil, fmt.Errorf("stop PostgreSQL: %w", err)
	}
	c, err := s.Copy(ctx, config, true)
	if err := errors.Join(err, s.Start(ctx)); err != nil {
		return nil, fmt.Errorf("copy the server: %w", err)
	}
	return c, nil
}

// switchOver makes a standby, demotes the primary and promotes the standby, which has everything by then; clients find
// it under the old address. The slot that it has is that of the moment when it was made.
func switchOver(ctx context.Context, r *round, f fault) (err error) {
	s := r.stand.postgres
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), historyTimeout)
	defer cancel()
	standby, err := r.startStandby(ctx, fmt.Sprintf("host=127.0.0.1 port=%d user=postgres", s.Port()))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, standby.Close()) }()
	pause(ctx, f.lasts)
	if err := errors.Join(s.WriteFile(standbySignal, nil), s.Restart(ctx, pgserver.Fast)); err != nil {
		return fmt.Errorf("demote the primary: %w", err)
	}
	r.note("the primary is a standby")
	if err := follow(ctx, standby, s); err != nil {
		return err
	}
	if err := errors.Join(s.Stop(ctx, pgserver.Fast), standby.Stop(ctx, pgserver.Fast)); err != nil {
		return fmt.Errorf("stop both servers: %w", err)
	}
	if err := errors.Join(s.Exchange(standby), s.Start(ctx), s.Exec(ctx, keepWALSQL, reloadSQL), standby.Start(ctx)); err != nil {
		return err
	}
	if err := query(ctx, s, new(bool), `SELECT pg_promote()`); err != nil {
		return fmt.Errorf("promote the standby: %w", err)
	}
	r.note("the standby is the primary")
	if err := follow(ctx, standby, s); err != nil {
		return err
	}
	return s.Exec(ctx, releaseWALSQL, reloadSQL)
}

// A standby has no slot, so without wal_keep_size a checkpoint may remove WAL that it has not received yet.
// The setting must not outlast the fault, because it would prevent the invalidation of a slot in a later round.
const (
	keepWALSQL    = `ALTER SYSTEM SET wal_keep_size = '1GB'`
	releaseWALSQL = `ALTER SYSTEM RESET wal_keep_size`
	reloadSQL     = `SELECT pg_reload_conf()`
)

// startStandby starts a standby that connects to primary. The server keeps WAL for it until Exchange restores the settings.
func (r *round) startStandby(ctx context.Context, primary string) (*pgserver.Server, error) {
	if err := r.stand.postgres.Exec(ctx, keepWALSQL); err != nil { // copyServer restarts the server
		return nil, fmt.Errorf("keep WAL for the standby: %w", err)
	}
	return r.copyServer(ctx, standbyConfig(primary))
}

const standbySignal = "standby.signal"

func standbyConfig(primary string) pgserver.Config {
	return pgserver.Config{Files: map[string][]byte{standbySignal: nil}, Settings: map[string]string{
		"primary_conninfo":             primary,
		"wal_retrieve_retry_interval":  "100ms",
		"hot_standby_feedback":         "on", // keeps what its slot needs of the catalog
		"wal_receiver_status_interval": "1s",
	}}
}

// follow waits until a standby has replayed all that another server has now.
func follow(ctx context.Context, standby, s *pgserver.Server) error {
	var end string
	const last = `SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END)::text`
	if err := query(ctx, s, &end, last); err != nil {
		return err
	}
	err := wait.Poll(ctx, 20*time.Millisecond, func(ctx context.Context) error {
		var there bool
		err := query(ctx, standby, &there, `SELECT pg_last_wal_replay_lsn() >= $1::text::pg_lsn`, end)
		if err == nil && !there {
			err = fmt.Errorf("it has not reached %s", end)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("wait for the standby: %w\n%s", err, standby.LogTail(10))
	}
	return nil
}

func query(ctx context.Context, s *pgserver.Server, into any, sql string, args ...any) error {
	conn, err := pgx.Connect(ctx, s.DSN("postgres"))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return conn.QueryRow(ctx, sql, args...).Scan(into)
}

// withoutPast judges the records of rows that the table held before the volume was put back, and returns the others with
// those of rows that it holds still. Forgotten rows may have arrived or not, and their versions were given out again.
func (r *round) withoutPast(rows []judge.Committed, records []judge.Record) []judge.Record {
	if r.past == nil {
		return records
	}
	was, is := ids(r.past), ids(rows)
	var old, rest []judge.Record
	for _, record := range records {
		if was[record.ID] {
			old = append(old, record)
		}
		if is[record.ID] || !was[record.ID] {
			rest = append(rest, record)
		}
	}
	before := judge.Judge(r.past, old)
	before.Missing = nil
	if err := before.AtLeastOnce(); err != nil {
		r.fail("before the volume was put back: %v", err)
	}
	return rest
}

func ids(rows []judge.Committed) map[string]bool {
	set := make(map[string]bool, len(rows))
	for _, row := range rows {
		set[row.ID] = true
	}
	return set
}
