package start_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	twoRows = `CREATE TABLE outbox (id int PRIMARY KEY, payload text DEFAULT 'x'); INSERT INTO outbox VALUES (1), (2)`
	rewrite = `ALTER TABLE outbox ALTER id TYPE bigint`
)

// migrator runs a migration after the snapshot was imported.
type migrator struct {
	*events
	migrate func()
}

func (m migrator) SnapshotBegins(string, pglogrepl.LSN, bool) { m.migrate() }

func wantTwoRows(t *testing.T, s *start.Snapshot) {
	t.Helper()
	var r rereader
	if err := s.Run(within(t), &r); err != nil || len(r.texts) != 3 { // and the default
		t.Errorf("the snapshot has %q: %v", r.texts, err)
	}
}

func TestSnapshotIsRepeatedAfterRewrite(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, twoRows)
	cfg, memory := config(t, db), &start.Memory{}
	cfg.Snapshot = start.Initial
	session, err := start.Open(within(t), cfg, memory, migrator{newEvents(), func() { db.Exec(t, rewrite) }})
	if err == nil {
		t.Cleanup(session.Close)
	} else if errclass.Of(err) == errclass.Transient {
		session, err = openAgain(t, cfg, memory)
	}
	if err != nil || session.Snapshot == nil {
		t.Fatalf("there is no snapshot: %v", err)
	}
	wantTwoRows(t, session.Snapshot)
}

func TestResendReadsTableThatWasBeingRewritten(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, twoRows)
	migration, observer := db.Connect(t), db.Connect(t)
	if _, err := migration.Exec(t.Context(), "BEGIN; "+rewrite); err != nil {
		t.Fatal(err)
	}
	cfg, done := config(t, db), make(chan struct{})
	go func() {
		defer close(done)
		s, err := start.Again(within(t), cfg)
		if err != nil {
			t.Error(err)
			return
		}
		defer s.Close()
		wantTwoRows(t, s)
	}()
	defer func() { <-done }()
	wait.Until(t, time.Minute, "the reader waits for the migration", func(ctx context.Context) error {
		var waits bool
		err := observer.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'relation')`).Scan(&waits)
		if err == nil && !waits {
			err = errors.New("nobody waits")
		}
		return err
	})
	if _, err := migration.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
}

func TestStartsBesideLockedOutbox(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.SharedSince(t, 16)) // from which on pg_publication_tables takes locks too
	db.Exec(t, twoRows)
	cfg := config(t, db)
	mustOpen(t, cfg)
	if _, err := db.Connect(t).Exec(t.Context(), "BEGIN; LOCK TABLE outbox"); err != nil {
		t.Fatal(err)
	}
	mustOpen(t, cfg)
}
