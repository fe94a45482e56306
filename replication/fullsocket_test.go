package replication_test

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/memlimit"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	walsenderPIDSQL = `SELECT active_pid FROM pg_replication_slots WHERE slot_name = current_database()`
	waitEventSQL    = `SELECT coalesce((SELECT lower(wait_event) FROM pg_stat_activity WHERE pid = (` + walsenderPIDSQL + `)), '')`
	socketFullSQL   = `SELECT (` + waitEventSQL + `) = 'walsenderwritedata'`
	cancelSQL       = `SELECT pg_cancel_backend((` + walsenderPIDSQL + `))`
)

// awaitFullSocket waits until not even a short message fits. The walsender begins to wait while the kernel is still enlarging
// the socket's buffer, and it fills the rest whenever a status update wakes it.
func awaitFullSocket(t *testing.T, db *pgtest.DB) {
	t.Helper()
	awaitTrue(t, db, socketFullSQL)
	awaitTrue(t, db, `SELECT coalesce(reply_time > $1, false) FROM pg_stat_replication WHERE pid = (`+walsenderPIDSQL+`)`, time.Now().Add(time.Second))
	awaitTrue(t, db, socketFullSQL)
}

// pausedReader is a stream whose handler waits at the row with id 0, as behind a full queue, until room is closed.
type pausedReader struct {
	*observer
	t      *testing.T
	stream *replication.Stream
	room   chan struct{}
	done   <-chan error
}

func startPausedReader(t *testing.T, db *pgtest.DB, cfg start.Config) *pausedReader {
	t.Helper()
	cfg.Silence = 3 * time.Second // probes become frequent after half of it
	stream := open(t, cfg)
	r := &pausedReader{observer: observe(stream), t: t, stream: stream, room: make(chan struct{})}
	r.done = runUntilCleanup(t, stream, r)
	db.Exec(t, `INSERT INTO outbox VALUES (0)`)
	r.wantRows(t, r.done, "0")
	return r
}

func (r *pausedReader) Insert(_ *schema.Relation, values []schema.Datum) error {
	id := string(values[0].Bytes)
	if r.rows <- id; id != "0" {
		return nil
	}
	return r.stream.Wait(r.t.Context(), r.room, r)
}

func (r *pausedReader) awaitEnd() error {
	r.t.Helper()
	select {
	case err := <-r.done:
		return err
	case <-time.After(testTimeout):
		r.t.Fatal("the stream has not ended")
		return nil
	}
}

// transport is a way to reach a server, as a change to the connection's configuration.
type transport func(*pgx.ConnConfig, *pgserver.Server) error

func overTCP(*pgx.ConnConfig, *pgserver.Server) error { return nil }

func overUnixSocket(config *pgx.ConnConfig, server *pgserver.Server) error {
	config.Host = server.SocketDir()
	return nil
}

func overTLS(config *pgx.ConnConfig, server *pgserver.Server) error {
	encrypted, err := pgx.ParseConfig(fmt.Sprintf("host=127.0.0.1 port=%d sslmode=require", server.Port()))
	if err == nil {
		config.TLSConfig = encrypted.TLSConfig
	}
	return err
}

func (over transport) apply(cfg start.Config, server *pgserver.Server) start.Config {
	connect := cfg.Connect
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		config, err := connect()
		if err != nil {
			return nil, err
		}
		return config, over(config, server)
	}
	return cfg
}

func newTLSServer(t *testing.T) *pgserver.Server {
	t.Helper()
	authority, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	issued, err := authority.Issue(certs.Subject{Name: "server"})
	if err != nil {
		t.Fatal(err)
	}
	return pgtest.New(t, pgserver.Config{
		Settings: map[string]string{"ssl": "on"},
		Files:    map[string][]byte{"server.crt": issued.Certificate, "server.key": issued.Key},
	})
}

func TestErrorInAFullSocketFreesTheSlotAndFollowsTheRows(t *testing.T) {
	t.Parallel()
	server := newTLSServer(t)
	for name, over := range map[string]transport{"TCP": overTCP, "TLS": overTLS, "Unix socket": overUnixSocket} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.CreateDB(t, server)
			r := startPausedReader(t, db, over.apply(unprivileged(t, db), server))
			// The walsender stops within the last row, whose rest takes several steps.
			db.Exec(t, `INSERT INTO outbox VALUES (1, 'small'), (2, 'small'), (3, repeat('x', 12 << 20))`)
			awaitFullSocket(t, db)

			db.Exec(t, cancelSQL)
			awaitTrue(t, db, slotInactiveSQL)

			close(r.room)
			if err := r.awaitEnd(); errclass.Reason(err) != "canceled" {
				t.Fatalf("the stream ended with %v, want the server's error", err)
			}
			r.wantRows(t, nil, "1", "2", "3")
		})
	}
}

// A standby relay can take the free slot at any moment, and the leader would notice that only at its next probe.
func TestLeaseIsSuspendedAfterAReadAheadHasFreedTheSlot(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	r := startPausedReader(t, db, unprivileged(t, db))
	db.Exec(t, `INSERT INTO outbox VALUES (1, repeat('x', 12 << 20))`)
	awaitFullSocket(t, db)
	db.Exec(t, cancelSQL)

	awaitLease := func(what string, valid bool) {
		t.Helper()
		wait.Until(t, testTimeout, what, func(context.Context) error {
			until, reason := *r.until.Load(), *r.awaitingProbe.Load()
			explained := reason != nil && strings.Contains(reason.Error(), "released the slot")
			if time.Now().Before(until) != valid || explained == valid {
				return fmt.Errorf("it lasts until %s, and the reported reason is %v", until, reason)
			}
			return nil
		})
	}
	awaitLease("the lease is suspended", false)
	awaitLease("the lease is back, because no other relay has taken the slot", true)
}

func TestWarningInAFullSocketKeepsTheStream(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 17)})
	db := pgtest.CreateDB(t, server)
	cfg := transport(overUnixSocket).apply(unprivileged(t, db), server) // its buffer is small
	db.Exec(t, `SELECT pg_create_physical_replication_slot('absent', true)`)
	db.Exec(t, `SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput', failover => true)`)
	r := startPausedReader(t, db, cfg)
	conn := db.Connect(t)
	var walsender int
	if err := conn.QueryRow(t.Context(), walsenderPIDSQL).Scan(&walsender); err != nil {
		t.Fatal(err)
	}

	// The walsender now waits for an absent standby, and repeats a warning about it whenever it wakes.
	db.Exec(t, `ALTER SYSTEM SET synchronized_standby_slots = 'absent'`)
	db.Exec(t, `SELECT pg_reload_conf()`)
	awaitTrue(t, db, `SELECT current_setting('synchronized_standby_slots') = 'absent'`)
	db.Exec(t, `INSERT INTO outbox VALUES (1)`)
	for ctx, event := wait.Context(t, testTimeout), ""; event != "clientwrite"; {
		if err := errors.Join(syscall.Kill(walsender, syscall.SIGUSR1), conn.QueryRow(ctx, waitEventSQL).Scan(&event)); err != nil {
			t.Fatalf("fill the socket with warnings: %v", err)
		}
	}
	awaitTrue(t, db, `SELECT (`+waitEventSQL+`) <> 'clientwrite'`)

	db.Exec(t, `ALTER SYSTEM RESET synchronized_standby_slots`)
	db.Exec(t, `SELECT pg_reload_conf()`)
	close(r.room)
	r.wantRows(t, r.done, "1")
	if reason := *r.awaitingProbe.Load(); reason != nil {
		t.Errorf("sending is paused after a mere warning: %v", reason)
	}
}

// It is not parallel, because it reads the memory limit of the process.
func TestStreamEndsIfAnErrorDoesNotFitTheReadAhead(t *testing.T) {
	const memoryLimit = 1 << 40
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer memlimit.Set(0)
	memlimit.Set(memoryLimit)

	db := pgtest.NewDB(t)
	r := startPausedReader(t, db, unprivileged(t, db))
	db.Exec(t, `INSERT INTO outbox VALUES (1, repeat('x', 40 << 20))`)
	awaitFullSocket(t, db)
	db.Exec(t, cancelSQL)

	err := r.awaitEnd()
	if errclass.Of(err) != errclass.Transient || !strings.Contains(err.Error(), "read-ahead buffer of 16 MiB is full") {
		t.Errorf("the stream ended with %v", err)
	}
	if time.Until(*r.until.Load()) > 0 {
		t.Error("the lease outlasts the stream")
	}
	if err := r.stream.Close(); err != nil {
		t.Error(err)
	}
	awaitTrue(t, db, slotInactiveSQL)
	if kept := debug.SetMemoryLimit(-1) - memoryLimit; kept != 0 {
		t.Errorf("%d bytes are still reserved for a closed stream", kept)
	}
}

func TestLargeRowInAFullSocketKeepsTheStream(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	r := startPausedReader(t, db, unprivileged(t, db))
	db.Exec(t, `INSERT INTO outbox VALUES (1, repeat('x', 40 << 20))`)
	awaitFullSocket(t, db)

	// More probes than there are steps in the read-ahead buffer.
	const probes = 12
	conn, seen := db.Connect(t), map[time.Time]bool{}
	wait.Until(t, testTimeout, "the relay has probed the walsender", func(ctx context.Context) error {
		var began time.Time
		err := conn.QueryRow(ctx, `SELECT query_start FROM pg_stat_activity
			WHERE usename = current_database() AND backend_type = 'client backend'`).Scan(&began)
		if seen[began] = true; err == nil && len(seen) < probes && len(r.done) == 0 {
			err = fmt.Errorf("%d of %d times", len(seen), probes)
		}
		return err
	})
	close(r.room)
	r.wantRows(t, r.done, "1")
}
