package relay

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const insertEventSQL = `INSERT INTO outbox VALUES (gen_random_uuid(), 'order', 'key', '')`

// resender is a relay whose outbox has one row, which no relay has delivered yet.
type resender struct {
	*Relay
	db      *pgtest.DB
	onQuery func(sql string) (fails bool)
}

func newResender(t *testing.T, mode progress.Mode) *resender {
	t.Helper()
	r := &resender{db: pgtest.NewDB(t), onQuery: func(string) bool { return false }}
	r.Relay, _ = newScriptedRelay(t)
	r.db.Exec(t, `CREATE TABLE outbox (id uuid, aggregatetype text, aggregateid text, payload text, position bigserial PRIMARY KEY)`)
	setup := ddl.Setup{Name: r.db.Name, Progress: progress.DefaultProgress, Position: progress.DefaultPosition, Tables: []string{"public.outbox"}}
	statements, setupErr := setup.SQL()
	connection, connectionErr := pgx.ParseConfig(r.db.DSN)
	if err := errors.Join(setupErr, connectionErr); err != nil {
		t.Fatal(err)
	}
	for _, sql := range append(statements, insertEventSQL) {
		r.db.Exec(t, sql)
	}
	r.db.Exec(t, `UPDATE outbox_relay SET fresh = false, mode = $1`, string(mode))
	connection.Tracer = r
	r.cfg.Replication.Slot, r.cfg.Replication.Selection.Position = setup.Name, setup.Position
	r.cfg.Replication.Connect = func() (*pgx.ConnConfig, error) { return connection.Copy(), nil }
	r.cfg.Polling = &progress.Config{Dial: r.cfg.Replication.Dial, Name: setup.Name, Progress: setup.Progress, Position: setup.Position}
	return r
}

func (r *resender) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if !r.onQuery(query.SQL) {
		return ctx
	}
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	return canceled
}

func (*resender) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func confirmed(Preview) error { return nil }

// Leaving out a row that was just sent would end its key on an older event. Including an unsent row would let it overtake others.
func TestResendIncludesExactlyTheRowsThatPollingHasSent(t *testing.T) {
	t.Parallel()
	r := newResender(t, progress.Polls)
	queries := 0
	r.onQuery = func(string) bool {
		queries++
		return queries == 1
	}
	if err := r.Resend(t.Context(), "true", confirmed); err == nil {
		t.Fatal("the resend succeeds although it could not read the mode")
	}

	record := sync.OnceFunc(func() { r.db.Exec(t, `UPDATE outbox_relay SET done = 1;`+insertEventSQL) })
	r.onQuery = func(sql string) bool {
		if strings.HasPrefix(sql, "SELECT count(*), coalesce(max(") { // its snapshot is already taken
			record()
		}
		return false
	}
	if err := r.Resend(t.Context(), "true OR true", confirmed); err != nil || r.Resent().Delivered != 1 {
		t.Errorf("resent %d events, want 1; error: %v", r.Resent().Delivered, err)
	}
}

func TestResendDoesNotOvertakeAStreamingRelay(t *testing.T) {
	t.Parallel()
	r := newResender(t, progress.Streams)
	leader := r.db.Connect(t) // a temporary slot is active as long as its session lasts
	if _, err := leader.Exec(t.Context(), `SELECT pg_create_logical_replication_slot($1, 'pgoutput', true)`, r.db.Name); err != nil {
		t.Fatal(err)
	}
	r.db.Exec(t, insertEventSQL)
	checks := 0
	r.onQuery = func(sql string) bool {
		if !strings.Contains(sql, "active AND confirmed_flush_lsn") {
			return false
		}
		checks++
		return checks == 2
	}
	if err := r.Resend(pgtest.Bounded(t), "true", confirmed); err == nil || checks != 2 || r.Resent().Delivered > 0 {
		t.Errorf("resent %d events after %d checks of the slot, want the failure of the second; error: %v", r.Resent().Delivered, checks, err)
	}
}

func TestInterruptedResendFailsAndStoresItsDeadLetters(t *testing.T) {
	t.Parallel()
	r := newResender(t, progress.Polls)
	r.db.Exec(t, `UPDATE outbox SET aggregatetype = NULL`)
	rows, err := start.Again(t.Context(), r.cfg.Replication)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	interrupted := &interruptedRows{Rows: rows}
	err = r.ResendRows(ctx, interrupted, func(map[string]int) error {
		interrupted.interrupt = interrupt
		return nil
	})
	if err == nil {
		t.Error("the resend counts as complete")
	}
	if err := r.StoreDeadLetters(ctx); err != nil {
		t.Fatal(err)
	}
	if got := pgtest.Lines(t, r.db, `SELECT concat(state ->> 'dead') FROM outbox_relay`)[0]; got != "{[1,2)}" {
		t.Errorf("the open dead letters are %q, want position 1", got)
	}
}

// interruptedRows acts as if further rows followed, and a signal arrived before they were read.
type interruptedRows struct {
	source.Rows
	interrupt func() // nil while the rows are only counted
}

func (r *interruptedRows) Run(ctx context.Context, h replication.Handler) error {
	if err := r.Rows.Run(ctx, h); err != nil || r.interrupt == nil {
		return err
	}
	r.interrupt()
	<-ctx.Done()
	return context.Cause(ctx)
}
