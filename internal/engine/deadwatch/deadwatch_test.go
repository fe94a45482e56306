package deadwatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/internal/base/background"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }

// rig has two outboxes with ten delivered rows each. Three rows of outbox and one of tenant are dead letters.
type rig struct {
	*Watcher
	db    *pgtest.DB
	conn  *pgx.Conn
	leads bool
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{db: pgtest.NewDB(t), leads: true}
	r.db.Exec(t, progress.CreateSQL(progress.DefaultProgress))
	r.db.Exec(t, `CREATE TABLE outbox AS SELECT generate_series(1, 10) AS position, 0 AS r;
		CREATE TABLE tenant AS TABLE outbox;
		INSERT INTO outbox_relay (name, outbox, done, state) VALUES
			('relay', 'outbox', 10, '{"dead": "{[2,4),[7,8)}"}'), ('relay', 'tenant', 10, '{"dead": "{[1,2)}"}'),
			('another', 'outbox', 10, '{"dead": "{[1,11)}"}')`)
	cfg := progress.Config{Name: "relay", Progress: progress.DefaultProgress, Position: progress.DefaultPosition}
	tracker := progress.NewDeadLetters()
	r.Watcher = New(Config{Store: progress.StoreOf(&cfg).Tracking(tracker), Tracker: tracker, Leads: func() bool { return r.leads }, Interval: time.Millisecond})
	r.conn = r.db.Connect(t)
	return r
}

// requireCount counts once, and compares the result and the ranges that remain for the table outbox.
func (r *rig) requireCount(t *testing.T, open int64, listed string) {
	t.Helper()
	if err := r.count(t.Context(), r.conn); err != nil {
		t.Fatal(err)
	}
	got := pgtest.Lines(t, r.db, `SELECT coalesce(state ->> 'dead', '') FROM outbox_relay WHERE name = 'relay' AND outbox = 'outbox'::regclass`)[0]
	if *r.Open() != open || got != listed {
		t.Fatalf("%d open dead letters and the ranges %q, want %d and %q", *r.Open(), got, open, listed)
	}
}

func TestDeletedRowsAreNotCountedAndTheLeaderForgetsThem(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.requireCount(t, 4, "{[2,4),[7,8)}")
	r.db.Exec(t, `DELETE FROM outbox WHERE position IN (2, 7)`)
	r.requireCount(t, 2, "{[2,4),[7,8)}")
	r.leads = false
	r.requireCount(t, 2, "{[2,4),[7,8)}")
	r.leads = true
	r.requireCount(t, 2, "{[2,4)}")
}

// A joined range can include a gap, whose row may yet commit and become a dead letter.
func TestUndeliveredPositionsAreNotForgotten(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.db.Exec(t, `TRUNCATE outbox; UPDATE outbox_relay SET gap_lo = '{3}', gap_hi = '{3}'`)
	r.requireCount(t, 1, "{[2,4),[7,8)}")
	r.requireCount(t, 1, "{[3,4)}")
}

func TestLockedTableKeepsItsCountAndDelaysNoOther(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.requireCount(t, 4, "{[2,4),[7,8)}")
	r.db.Exec(t, `DELETE FROM tenant`)
	if _, err := r.db.Connect(t).Exec(t.Context(), `BEGIN; LOCK outbox`); err != nil {
		t.Fatal(err)
	}
	if err := r.count(t.Context(), r.conn); err == nil || *r.Open() != 3 {
		t.Errorf("%d open dead letters and the error %v, want 3 and an error", *r.Open(), err)
	}
}

func TestCountingEndsWithTheLastDeadLetter(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Dial = func(ctx context.Context) (*pgx.Conn, error) { return pgx.Connect(ctx, r.db.DSN) }
	r.db.Exec(t, `DELETE FROM outbox; DROP TABLE tenant`)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r.countWhileListed(ctx)
	if ctx.Err() != nil {
		t.Fatal("the watcher keeps counting")
	}
	r.requireCount(t, 0, "")
}

func TestRowsWithoutDeadLettersCauseNoCount(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.db.Exec(t, `UPDATE outbox_relay SET state = '{}' WHERE name = 'relay'`)
	if open := r.Open(); open != nil {
		t.Errorf("%d open dead letters before the rows were read", *open)
	}
	_, summaryErr := r.cfg.Store.Summarize(t.Context(), r.conn)
	_, overviewErr := r.cfg.Store.Overview(t.Context(), r.conn)
	_, loadErr := r.cfg.Store.Load(t.Context(), r.conn)
	if err := errors.Join(summaryErr, overviewErr, loadErr); err != nil {
		t.Fatal(err)
	}
	if open := r.Open(); open == nil || *open != 0 || len(r.cfg.Tracker.Listed()) > 0 {
		t.Error("the watcher needs a count to know that there are no dead letters")
	}
}

func TestIdleWatcherNeverConnects(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		dial := func(context.Context) (*pgx.Conn, error) {
			t.Error("the watcher connects without a dead letter")
			return nil, context.Canceled
		}
		New(Config{Dial: dial, Tracker: progress.NewDeadLetters(), Interval: Interval}).Run(ctx)
	})
}

func TestStandbyFindsAndIdentifiesTheLeadersDeadLetters(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.db.Exec(t, `DELETE FROM outbox_relay WHERE outbox = 'tenant'::regclass`)
	r.cfg.Dial = func(ctx context.Context) (*pgx.Conn, error) { return pgx.Connect(ctx, r.db.DSN) }
	r.leads, r.cfg.Follows, r.cfg.IDColumn = false, func() bool { return true }, "position"
	defer background.Start(t.Context(), r.Run)()
	wait.Until(t, time.Minute, "the dead letters are identified", func(context.Context) error {
		if ids := r.IDs(); !slices.Equal(ids, []string{"2", "3", "7"}) {
			return fmt.Errorf("the ids are %q", ids)
		}
		return nil
	})
}
