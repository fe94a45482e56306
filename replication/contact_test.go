package replication_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	senderTimeout    = 8 * time.Second
	setSenderTimeout = ` SET wal_sender_timeout = '8s'`
	slotInactiveSQL  = `SELECT NOT active FROM pg_replication_slots WHERE slot_name = current_database()`
)

// pauseAtFirstRow makes the handler wait as under backpressure, until room is closed.
func pauseAtFirstRow(t *testing.T, stream *replication.Stream, h *observer, room <-chan struct{}) {
	h.each = func() error {
		h.rows <- "paused"
		return stream.Wait(t.Context(), room, h)
	}
}

func TestLeaseEndsBeforeTheSession(t *testing.T) {
	t.Parallel()
	stall := faultproxy.Faults{Stall: true}
	faults := map[string]func(*faultproxy.Proxy){
		"both directions": func(p *faultproxy.Proxy) { p.SetBoth(stall) },
		"to the server":   func(p *faultproxy.Proxy) { p.Set(faultproxy.ToServer, stall) },
	}
	for name, fault := range faults {
		for state, paused := range map[string]bool{"reading": false, "under backpressure": true} {
			t.Run(name+", "+state, func(t *testing.T) {
				t.Parallel()
				db := pgtest.NewDB(t)
				db.Exec(t, outboxTable+`; CREATE TABLE other (n int); ALTER DATABASE `+db.Name+setSenderTimeout)
				cfg, proxy := proxied(t, db)
				cfg.Silence = time.Minute // only the lease is at work
				stream := open(t, cfg)
				h, first := observe(stream), "1"
				if paused {
					pauseAtFirstRow(t, stream, h, nil)
					first = "paused"
				}
				done := runUntilCleanup(t, stream, h)
				db.Exec(t, `INSERT INTO outbox VALUES (1)`)
				h.wantRows(t, done, first)

				fault(proxy)
				defer proxy.Cut(faultproxy.RST)
				conn := db.Connect(t)
				wait.Until(t, testTimeout, "the server ends the session", func(ctx context.Context) error {
					var inactive bool // the INSERT causes keepalives
					err := conn.QueryRow(ctx, `WITH noise AS (INSERT INTO other VALUES (1)) `+slotInactiveSQL).Scan(&inactive)
					if err == nil && !inactive {
						err = errors.New("the slot is active")
					}
					return err
				})
				if left := time.Until(*h.until.Load()); left > 0 {
					t.Errorf("the slot is free, and the lease lasts another %s", left)
				}
			})
		}
	}
}

func TestLeaseLastsWhileTheStreamIsNotRead(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `ALTER DATABASE `+db.Name+setSenderTimeout)
	stream := open(t, unprivileged(t, db))
	awaitTrue(t, db, `SELECT reply_time > $1 FROM pg_stat_replication WHERE usename = current_database() AND reply_time IS NOT NULL
		UNION ALL SELECT false LIMIT 1`, time.Now().Add(senderTimeout)) // before Run, as during a slow startup

	h, room := observe(stream), make(chan struct{})
	pauseAtFirstRow(t, stream, h, room)
	done := runUntilCleanup(t, stream, h)
	db.Exec(t, `INSERT INTO outbox SELECT n, repeat('x', 1000) FROM generate_series(1, 50) n`)
	h.wantRows(t, done, "paused")
	awaitRenewals(t, h)
	wantEndWithWalsender(t, db, h, done)
}

func TestLeaseLastsUnderBackpressureWithoutAFreeConnection(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `ALTER DATABASE `+db.Name+setSenderTimeout)
	stream := open(t, unprivileged(t, db))
	h := observe(stream)
	pauseAtFirstRow(t, stream, h, nil)
	done := runUntilCleanup(t, stream, h)
	db.Exec(t, `INSERT INTO outbox VALUES (1)`)
	h.wantRows(t, done, "paused")
	db.Exec(t, `ALTER ROLE `+db.Name+` CONNECTION LIMIT 0`)
	db.Exec(t, killSQL)
	awaitRenewals(t, h)
	wantEndWithWalsender(t, db, h, done)
}

// awaitRenewals waits until the lease lasts beyond what any earlier proof could give.
func awaitRenewals(t *testing.T, h *observer) {
	t.Helper()
	later := time.Now().Add(senderTimeout * 3 / 2)
	wait.Until(t, testTimeout, "the lease is renewed", func(context.Context) error {
		if h.until.Load().Before(later) {
			return errors.New("not yet")
		}
		return nil
	})
}

func wantEndWithWalsender(t *testing.T, db *pgtest.DB, h *observer, done <-chan error) {
	t.Helper()
	db.Exec(t, `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = current_database()`)
	select {
	case err := <-done:
		if replication.ClassOf(err) != replication.Transient || time.Until(*h.until.Load()) > 0 {
			t.Errorf("ended with %v and a lease until %s", err, *h.until.Load())
		}
	case <-time.After(testTimeout):
		t.Error("the stream still waits, although its walsender is gone")
	}
}
