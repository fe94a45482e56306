package dbstate_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestAgeKeepsGrowingAfter2To31Transactions(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	sql := `SELECT ` + dbstate.AgeSQL(`((pg_current_xact_id()::text::int8 - $1::int8) & 4294967295)::text::xid`)
	for _, want := range []int64{-1000, 0, 1, 1<<31 - 1, 1 << 31, 3 << 30} {
		var got int64
		exec(t, conn, `BEGIN; SELECT pg_current_xact_id()`) // age() then counts from that id
		if err := conn.QueryRow(t.Context(), sql, want).Scan(&got); err != nil || got != want {
			t.Errorf("got %d (%v), want %d", got, err, want)
		}
		exec(t, conn, `ROLLBACK`)
	}
}

func TestOldCatalogRowsPredateANewSlot(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.NewSkippable(t))
	db.Exec(t, `CREATE TABLE outbox (n int) PARTITION BY LIST (n); CREATE TABLE early (n int);
		CREATE PUBLICATION events FOR TABLE outbox WITH (publish_via_partition_root = true)`)
	db.Exec(t, `ALTER TABLE outbox ATTACH PARTITION early DEFAULT`)
	db.SkipTransactions(t)
	conn := db.Connect(t)
	exec(t, conn, `SELECT pg_create_logical_replication_slot('relay', 'pgoutput')`)
	outbox := describeAll(t, conn)["outbox"]

	if got, err := dbstate.PartitionsInSlot(t.Context(), conn, []uint32{outbox.OID}, "relay"); err != nil || len(got) != 1 {
		t.Errorf("the partitions in the slot are %v (%v), want the attached one", got, err)
	}
	publication, err := dbstate.ReadPublication(t.Context(), conn, "events")
	if err != nil {
		t.Fatal(err)
	}
	if publication.Age < 1<<31 {
		t.Errorf("the age of the publication is %d", publication.Age)
	}
	var xid uint32
	if err := conn.QueryRow(t.Context(), `SELECT pg_current_xact_id()::xid`).Scan(&xid); err != nil {
		t.Fatal(err)
	}
	var layout dbstate.Layout
	err = dbstate.EachColumn(t.Context(), dbstate.On(conn), []uint32{outbox.OID}, func(a dbstate.Attribute) {
		layout.Add(a, publication.Entry(outbox.Relation))
	})
	if err != nil || layout.RepublishedSince(xid) {
		t.Errorf("the table seems to be republished since a new transaction (%v)", err)
	}
}
