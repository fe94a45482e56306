package database_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
)

// TestPoolerInTheWay connects the relay through a PgBouncer.
func TestPoolerInTheWay(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	r.dsn = pooler.Start(t, pgtest.Shared(t))(r.db.Name)
	r.launch(t).MustEnd(t, exitConfig, "unsupported startup parameter", "connect to the server itself")
}
