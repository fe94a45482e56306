package replication_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// PostgreSQL's code for this error depends on its version, and elsewhere it means a mistake that a retry cannot cure.
func TestExportedSnapshotThatHasEndedIsATransientError(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	var exported string // lasts only as long as this statement
	if err := db.Connect(t).QueryRow(t.Context(), `SELECT pg_export_snapshot()`).Scan(&exported); err != nil {
		t.Fatal(err)
	}
	err := replication.BeginReading(t.Context(), db.Connect(t), exported)
	if err == nil || errclass.Of(err) != errclass.Transient {
		t.Errorf("got %v of class %d, want a transient error", err, errclass.Of(err))
	}
}
