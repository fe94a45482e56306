package start_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const (
	hasSlotSQL        = `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = current_database())`
	writeAndDeleteSQL = `INSERT INTO outbox VALUES (1); DELETE FROM outbox`
)

// backendType is a value of pg_stat_activity.backend_type.
type backendType string

const (
	walsender backendType = "walsender" // the snapshot that a slot's creation exports ends with it
	client    backendType = "client backend"
)

// terminate ends the relay's connection of that type.
func terminate(t *testing.T, db *pgtest.DB, backend backendType) {
	t.Helper()
	if !scan[bool](t, db, `SELECT coalesce(bool_or(pg_terminate_backend(pid, 30000)), false) FROM pg_stat_activity
		WHERE datname = current_database() AND backend_type = $1 AND starts_with(application_name, 'relay under test')`, string(backend)) {
		t.Fatalf("terminated no %s of the relay", backend)
	}
}

// disturbedFirstStart leaves snapshot.mode unset, and calls disturb between the slot's creation and the search for rows that it lacks.
func disturbedFirstStart(t *testing.T, db *pgtest.DB, disturb func()) start.Config {
	t.Helper()
	db.Exec(t, outboxTable+`; CREATE PUBLICATION outbox FOR TABLE outbox WITH (publish = 'insert')`)
	cfg := config(t, db)
	cfg.CreateSlot, cfg.SnapshotUnset = true, true
	connect := cfg.Connect
	var once sync.Once
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		if scan[bool](t, db, hasSlotSQL) {
			once.Do(disturb)
		}
		return connect()
	}
	return cfg
}

// openUntilItStreams starts twice, because the first start may have lost its connections.
func openUntilItStreams(t *testing.T, cfg start.Config) {
	t.Helper()
	if session, err := open(t, cfg); err == nil {
		session.Close()
	} else if errclass.Of(err) != errclass.Transient {
		t.Fatal(err)
	}
	mustOpen(t, cfg)
}

func TestNewSlotIsKeptIfItsSnapshotHasEndedAndTheOutboxIsEmpty(t *testing.T) {
	t.Parallel()
	for name, backends := range map[string][]backendType{
		"replication connection ends": {walsender},
		"both connections end":        {walsender, client},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			cfg := disturbedFirstStart(t, db, func() {
				db.Exec(t, writeAndDeleteSQL)
				for _, backend := range backends {
					terminate(t, db, backend)
				}
			})
			openUntilItStreams(t, cfg)
			wantWaiting(t, db, "1")
		})
	}
}

func TestNewSlotOutlastsAShortOutage(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	var failures atomic.Int32
	cfg := disturbedFirstStart(t, db, func() {
		db.Exec(t, writeAndDeleteSQL)
		terminate(t, db, walsender)
		terminate(t, db, client)
		failures.Store(4)
	})
	connect := cfg.Connect
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		conn, err := connect()
		if err == nil && failures.Add(-1) >= 0 {
			conn.LookupFunc = func(_ context.Context, host string) ([]string, error) {
				return nil, &net.DNSError{Err: "server misbehaving", Name: host, IsTemporary: true}
			}
		}
		return conn, err
	}
	openUntilItStreams(t, cfg)
	wantWaiting(t, db, "1")
}

// warnings is a Reporter that remembers its cautions.
type warnings struct {
	*events
	text string
}

func (w *warnings) Caution(risk error) { w.text += risk.Error() }

// requireLoudDrop runs a start that must fail, drop its new slot and warn of that. It returns the start's error.
func requireLoudDrop(ctx context.Context, t *testing.T, db *pgtest.DB, cfg start.Config) error {
	t.Helper()
	warned := &warnings{events: newEvents()}
	session, err := start.Open(ctx, cfg, &start.Memory{}, warned)
	if err == nil {
		session.Close()
		t.Fatal("the start succeeded")
	}
	if scan[bool](t, db, hasSlotSQL) {
		t.Error("the slot is left, so the next start would not check it")
	}
	if !strings.Contains(warned.text, "dropped the new replication slot") {
		t.Errorf("the warnings are %q, want one about the drop", warned.text)
	}
	return err
}

func TestNewSlotIsDroppedIfItsSnapshotHasEndedAndTheOutboxHasRows(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	cfg := disturbedFirstStart(t, db, func() {
		db.Exec(t, `INSERT INTO outbox VALUES (1)`)
		terminate(t, db, walsender)
	})
	if err := requireLoudDrop(within(t), t, db, cfg); errclass.Reason(err) != progress.AboutExistingRows {
		t.Errorf("got %v, want a request for snapshot.mode", err)
	}
}

func TestStopDropsANewSlotThatCannotBeChecked(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{})) // the open transaction blocks all slots of a server
	locker := db.Connect(t)
	ctx, stop := context.WithCancel(within(t))
	defer stop()
	cfg := disturbedFirstStart(t, db, func() {
		terminate(t, db, walsender)
		if _, err := locker.Exec(t.Context(), `BEGIN; LOCK outbox`); err != nil {
			t.Error(err)
		}
		stop()
	})
	if err := requireLoudDrop(ctx, t, db, cfg); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the stop as the cause", err)
	}
}
