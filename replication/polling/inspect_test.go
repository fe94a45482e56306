package polling_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// Without Inspect, a pattern is rejected, because SQL needs the names of tables.
func TestInspectResolvesAPattern(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox_a (id text PRIMARY KEY, payload text);
		CREATE TABLE "Outbox_B" (LIKE outbox_a INCLUDING ALL);
		CREATE TABLE orders (LIKE outbox_a INCLUDING ALL)`)
	setup := standard("public.outbox.*")
	if err := setup.Inspect(pgtest.Bounded(t), config(t, db.DSN, "a")); err != nil {
		t.Fatal(err)
	}
	setUp(t, db, setup)
	got := pgtest.Lines(t, db, `SELECT outbox::text FROM outbox_relay ORDER BY outbox::text COLLATE "C"`)
	if diff := cmp.Diff([]string{`"Outbox_B"`, "outbox_a"}, got); diff != "" {
		t.Errorf("tables with a progress row (-want +got):\n%s", diff)
	}
}
