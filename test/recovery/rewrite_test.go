package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// An empty table has no anchor, so only its statistics can show that rows were deleted.
func TestRewriteOfEmptyOutboxIsNoDeletion(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.restart()
	r.Await(`SELECT bool_and(mode = 'replication' AND state ? 'publications') AND ` + pgtest.StreamedPastSwitchSQL + ` FROM outbox_relay`)
	r.Exec(`VACUUM FULL outbox`)
	r.Await(`SELECT (state #>> '{activity,storage}')::oid = pg_relation_filenode('outbox') FROM outbox_relay`)
	r.stopRelay()
	r.Exec(`BEGIN; ` + r.InsertSQL() + `; ROLLBACK`)
	r.Exec(r.InsertSQL())
	r.DropSlot()
	r.restart()
	r.awaitCheckpoint()
	r.RequireDelivered()
}
