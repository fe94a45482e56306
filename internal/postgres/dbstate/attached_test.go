package dbstate_test

import (
	"maps"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestPartitionsInSlotLeaveOutTablesAttachedSince(t *testing.T) {
	t.Parallel()
	// On a shared server, other tests' slots would hold back this slot's catalog_xmin.
	conn := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{})).Connect(t)
	for _, sql := range []string{
		`CREATE TABLE outbox (n int) PARTITION BY LIST (n); CREATE TABLE early (n int); CREATE TABLE late (n int);
			CREATE TABLE late_parent (n int) PARTITION BY LIST (n); CREATE TABLE late_leaf PARTITION OF late_parent DEFAULT`,
		`ALTER TABLE outbox ATTACH PARTITION early FOR VALUES IN (1)`,
		`SELECT pg_create_logical_replication_slot('relay', 'pgoutput')`,
		`CREATE TABLE created PARTITION OF outbox FOR VALUES IN (2)`,
		`ALTER TABLE late RENAME TO renamed; ALTER TABLE outbox ATTACH PARTITION renamed FOR VALUES IN (3)`,
		`ALTER TABLE outbox ATTACH PARTITION late_parent FOR VALUES IN (4)`,
	} {
		exec(t, conn, sql)
	}
	tables := describeAll(t, conn)
	outbox, want := tables["outbox"], map[uint32]uint32{}
	for _, member := range outbox.Members {
		if member.Table == "early" || member.Table == "created" {
			want[member.OID] = outbox.OID
		}
	}
	got, err := dbstate.PartitionsInSlot(t.Context(), conn, []uint32{outbox.OID}, "relay")
	if err != nil || len(want) != 2 || !maps.Equal(got, want) {
		t.Errorf("got %v (%v), want %v of %v", got, err, want, outbox.Members)
	}
}
