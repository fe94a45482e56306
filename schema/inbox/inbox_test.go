package inbox_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/inbox"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestMain(m *testing.M) {
	need.SkipExamplesIfShort()
	goleak.VerifyTestMain(pgtest.WithShared(m))
}

const (
	event1 = "0199e1c5-0000-7000-8000-000000000001"
	event2 = "0199e1c5-0000-7000-8000-000000000002"
)

func newDB(t *testing.T) *pgtest.DB {
	t.Helper()
	db := pgtest.NewDB(t)
	db.Exec(t, schema.DDLInbox+`CREATE TABLE effects (event text)`)
	return db
}

func begin(t *testing.T, db *pgtest.DB) pgx.Tx {
	t.Helper()
	tx, err := db.Connect(t).Begin(pgtest.Bounded(t))
	if err != nil {
		t.Fatal(err)
	}
	return tx
}

// step is what a consumer does with an event in a transaction.
type step func(ctx context.Context, tx pgx.Tx) (bool, error)

// handles has an effect, which is a row.
func handles(consumer, id string) step {
	return func(ctx context.Context, tx pgx.Tx) (bool, error) {
		return inbox.Once(ctx, tx, consumer, id, func() error {
			_, err := tx.Exec(ctx, `INSERT INTO effects VALUES ($1)`, consumer+" "+id[len(id)-1:])
			return err
		})
	}
}

func moves(consumer, kind, id string, sequence int64) step {
	return func(ctx context.Context, tx pgx.Tx) (bool, error) {
		return inbox.Advance(ctx, tx, consumer, inbox.Aggregate{Type: kind, ID: id}, sequence)
	}
}

func TestEachEventHasItsEffectOnce(t *testing.T) {
	t.Parallel()
	db := newDB(t)
	for i, s := range []struct {
		step         step
		commit, want bool
	}{
		{handles("billing", event1), false, true}, // rolled back, so that it comes again
		{handles("billing", event1), true, true},
		{handles("billing", event1), true, false},
		{handles("billing", event2), true, true},
		{handles("mail", event1), true, true}, // has an effect of its own
		{handles("billing", strings.ToUpper(event2)), true, false},

		{moves("billing", "Order", "a", 5), false, true},
		{moves("billing", "Order", "a", 2), true, true}, // 5 was rolled back
		{moves("billing", "Order", "a", 2), true, false},
		{moves("billing", "Order", "a", 9), true, true}, // a gap
		{moves("billing", "Order", "a", 3), true, false},
		{moves("billing", "Order", "b", 1), true, true},
		{moves("billing", "Customer", "a", 1), true, true},
		{moves("mail", "Order", "a", 1), true, true},
	} {
		tx := begin(t, db)
		for _, want := range []bool{s.want, false} { // the second time it is a repeat
			if did, err := s.step(pgtest.Bounded(t), tx); did != want || err != nil {
				t.Fatalf("step %d: got %v and %v, want %v", i, did, err, want)
			}
		}
		end := tx.Rollback
		if s.commit {
			end = tx.Commit
		}
		if err := end(pgtest.Bounded(t)); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff([]string{"billing 1", "billing 2", "mail 1"}, pgtest.Lines(t, db, `SELECT event FROM effects ORDER BY 1`)); diff != "" {
		t.Errorf("effects: %s", diff)
	}
}

// TestTwoConsumersAtOnce lets a second instance handle an event while the first one's transaction is open. It must
// wait for the first one's end, and then do what that end demands.
func TestTwoConsumersAtOnce(t *testing.T) {
	t.Parallel()
	for name, steps := range map[string][2]step{
		"the same event": {handles("billing", event1), handles("billing", event1)},
		"an older event": {moves("billing", "Order", "a", 2), moves("billing", "Order", "a", 1)},
	} {
		for _, commits := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, first commits %v", name, commits), func(t *testing.T) {
				t.Parallel()
				db := newDB(t)
				first, second := begin(t, db), begin(t, db)
				if did, err := steps[0](pgtest.Bounded(t), first); !did || err != nil {
					t.Fatalf("first: %v, %v", did, err)
				}
				answer := make(chan bool, 1)
				go func() {
					did, err := steps[1](pgtest.Bounded(t), second)
					if err != nil {
						t.Error(err)
					}
					answer <- did
				}()
				awaitLock(t, db)
				end := first.Rollback
				if commits {
					end = first.Commit
				}
				if err := end(pgtest.Bounded(t)); err != nil {
					t.Fatal(err)
				}
				if did := <-answer; did == commits {
					t.Errorf("second: got %v", did)
				}
				if err := second.Commit(pgtest.Bounded(t)); err != nil {
					t.Fatal(err)
				}
			})
		}
	}
}

// awaitLock waits until a session of the database waits for a lock.
func awaitLock(t *testing.T, db *pgtest.DB) {
	t.Helper()
	const query = `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
	conn, ctx := db.Connect(t), pgtest.Bounded(t)
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for waiting := 0; waiting == 0; {
		if err := conn.QueryRow(ctx, query).Scan(&waiting); err != nil {
			t.Fatalf("wait until a session waits for a lock: %v", err)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// TestAboveReadCommitted: a transaction that has seen the inbox without the event does not skip it when another has
// committed it since, but has to begin again.
func TestAboveReadCommitted(t *testing.T) {
	t.Parallel()
	db := newDB(t)
	first, second := begin(t, db), begin(t, db)
	if _, err := second.Exec(pgtest.Bounded(t), "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT FROM inbox"); err != nil {
		t.Fatal(err)
	}
	if did, err := handles("billing", event1)(pgtest.Bounded(t), first); !did || err != nil {
		t.Fatalf("first: %v, %v", did, err)
	}
	if err := first.Commit(pgtest.Bounded(t)); err != nil {
		t.Fatal(err)
	}
	did, err := handles("billing", event1)(pgtest.Bounded(t), second)
	var failure *pgconn.PgError
	if did || !errors.As(err, &failure) || failure.Code != "40001" {
		t.Errorf("second: got %v and %v, want a serialization failure", did, err)
	}
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	db := newDB(t)
	fails := func(ctx context.Context, tx pgx.Tx) (bool, error) {
		_, err := inbox.Once(ctx, tx, "billing", event1, func() error { return errors.New("no such account") })
		return false, err
	}
	for _, test := range []struct {
		step step
		want string
	}{
		{fails, "no such account"},
		{handles("", event1), "the consumer's name or the event's id is empty"},
		{handles("billing", ""), `the record's header "id"`},
		{handles("billing", "seventeen"), `record event seventeen of consumer "billing" in the inbox: `},
		{moves("", "Order", "a", 1), "is empty"},
		{moves("billing", "Order", "", 1), "is empty"},
		{moves("billing", "", "a", 1), "is empty"},
		{moves("billing", "Order", "\x00", 1), `record that consumer "billing" has applied event 1 of Order "\x00": `},
	} {
		if did, err := test.step(pgtest.Bounded(t), begin(t, db)); did || err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v and %v, want %q", did, err, test.want)
		}
	}
}

func TestDatabaseSQL(t *testing.T) {
	t.Parallel()
	for _, driver := range pgtest.Drivers {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			tx, err := pgtest.Open(t, driver, newDB(t)).BeginTx(pgtest.Bounded(t), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer tx.Rollback() //nolint:errcheck // nothing is to stay
			for _, want := range []bool{true, false} {
				did, err := inbox.OnceSQL(pgtest.Bounded(t), tx, "billing", event1, func() error { return nil })
				newer, errNewer := inbox.AdvanceSQL(pgtest.Bounded(t), tx, "billing", inbox.Aggregate{Type: "Order", ID: "a"}, 1)
				if did != want || newer != want || err != nil || errNewer != nil {
					t.Errorf("got %v and %v, want %v: %v, %v", did, newer, want, err, errNewer)
				}
			}
		})
	}
}

func TestMissingTableNamesItsSetup(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	for _, do := range []step{handles("billing", event1), moves("billing", "Order", "1", 1)} {
		_, err := do(pgtest.Bounded(t), begin(t, db))
		if !errors.As(err, new(*pgconn.PgError)) || !strings.Contains(err.Error(), "outbox-relay -print-ddl=inbox") {
			t.Errorf("got %v", err)
		}
	}
}

func TestMissingPrivilegeNamesItsGrant(t *testing.T) {
	t.Parallel()
	for _, do := range []step{handles("billing", event1), moves("billing", "Order", "1", 1)} {
		db := newDB(t)
		db.Exec(t, `GRANT INSERT ON effects TO pg_monitor`)
		asConsumer := func() error {
			return pgx.BeginFunc(pgtest.Bounded(t), db.Connect(t), func(tx pgx.Tx) error {
				_, err := tx.Exec(pgtest.Bounded(t), `SET LOCAL ROLE pg_monitor`)
				if err == nil {
					_, err = do(pgtest.Bounded(t), tx)
				}
				return err
			})
		}
		err := asConsumer()
		if err == nil || !strings.Contains(err.Error(), "; run GRANT ") {
			t.Fatalf("got %v", err)
		}
		_, grant, _ := strings.Cut(err.Error(), "; run ")
		db.Exec(t, strings.Replace(grant, "the consumer's role", "pg_monitor", 1))
		if err := asConsumer(); err != nil {
			t.Errorf("after %s: %v", grant, err)
		}
	}
}
