package progress_test

import (
	"context"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// Each partition adds to the cost of a probe, which must not keep the windows small.
func TestSearchesCrossVacuumedPositionsQuickly(t *testing.T) {
	t.Parallel()
	const last, maxSteps = 1_000_000_000_000, 30 // three suffice, unless a busy server times out
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id int, position int8) PARTITION BY HASH (id); CREATE INDEX ON outbox (position);
		DO $$ BEGIN FOR n IN 0..99 LOOP
			EXECUTE format('CREATE TABLE outbox_%s PARTITION OF outbox FOR VALUES WITH (MODULUS 100, REMAINDER %1$s)', n);
		END LOOP; END $$;
		INSERT INTO outbox SELECT n, 2e12 + n FROM generate_series(1, 2000) n;
		INSERT INTO outbox VALUES (1, 5e11), (2, 9e11)`)
	conn, table := db.Connect(t), &cursor.Table{Name: dbstate.Name{Schema: "public", Table: "outbox"}, Position: "position"}
	repeat := func(step func(context.Context) (done bool, err error)) {
		t.Helper()
		for steps, done := 1, false; !done; steps++ {
			err := pinnedsql.Pinned(t.Context(), conn, func(ctx context.Context) (err error) {
				done, err = step(ctx)
				return err
			})
			if err != nil || steps > maxSteps {
				t.Fatalf("step %d: %v", steps, err)
			}
		}
	}

	var found []int64
	rest := cursor.Ranges{{Lo: 1, Hi: last}}
	repeat(func(ctx context.Context) (_ bool, err error) {
		var row int64
		if row, rest, err = table.SearchDown(ctx, conn, rest, "true"); row != 0 {
			found = append(found, row)
			rest.Remove(row)
		}
		return len(rest) == 0, err
	})
	if slices.Sort(found); !slices.Equal(found, []int64{5e11, 9e11}) {
		t.Errorf("found rows at %v", found)
	}

	var emptyTo int64
	repeat(func(ctx context.Context) (complete bool, err error) {
		emptyTo, complete, err = table.SearchUp(ctx, conn, cursor.Range{Lo: emptyTo + 1, Hi: last})
		return complete, err
	})
	if emptyTo != 5e11-1 {
		t.Errorf("the table is empty up to %d", emptyTo)
	}
}

func TestTransactionSurvivesSlowRead(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	var slow bool
	var timeout string
	err := pinnedsql.Pinned(t.Context(), conn, func(ctx context.Context) (err error) {
		slow, err = cursor.UnlessSlow(ctx, conn, func() error {
			_, err := conn.Exec(ctx, `SELECT pg_sleep(20)`)
			return err
		})
		if err != nil {
			return err
		}
		return conn.QueryRow(ctx, `SHOW statement_timeout`).Scan(&timeout)
	})
	if err != nil || !slow || timeout != "0" {
		t.Errorf("slow: %t, then statement_timeout %q: %v", slow, timeout, err)
	}
}
