package dbstate_test

import (
	"strconv"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestDescribingTablesReadsTheCatalogOnce(t *testing.T) {
	t.Parallel()
	const tables, scans = 100, 5
	db := pgtest.NewDB(t)
	db.Exec(t, `DO $$ BEGIN FOR n IN 1..`+strconv.Itoa(tables)+` LOOP EXECUTE format('CREATE TABLE outbox_%s (id int PRIMARY KEY, position serial)', n); END LOOP; END $$;
		ANALYZE pg_class`)
	conn := db.Connect(t)
	if _, err := conn.Exec(t.Context(), `BEGIN`); err != nil { // the counters are not reset during a transaction
		t.Fatal(err)
	}
	count := func(sql string) (n int) {
		if err := conn.QueryRow(t.Context(), sql).Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	const scannedSQL = `SELECT pg_stat_get_xact_tuples_returned('pg_class'::regclass)`
	relations, before := count(`SELECT count(*) FROM pg_class`), count(scannedSQL)
	described, err := dbstate.Outboxes(t.Context(), conn, func(dbstate.Name) bool { return true },
		dbstate.Details{Position: "position", Cascade: true, Identity: true, Access: true, Columns: true})
	if err != nil || len(described) != tables {
		t.Fatalf("%d tables: %v", len(described), err)
	}
	if scanned := count(scannedSQL) - before; scanned > scans*relations {
		t.Errorf("%d rows of pg_class were scanned, although it has only %d", scanned, relations)
	}
}
