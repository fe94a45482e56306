package scaling_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const hashedOutboxSQL = `CREATE TABLE outbox (` + deployment.Columns + `, position bigserial, PRIMARY KEY (id, aggregateid))
		PARTITION BY HASH (aggregateid);
	CREATE TABLE outbox_0 PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 0);
	CREATE TABLE outbox_1 PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 1)`

// TestPartitionGroups runs a relay for each partition, and replaces them with one as docs/scaling.md says.
func TestPartitionGroups(t *testing.T) {
	t.Parallel()
	f := newFleet(t, streaming)
	whole := f.firstRelay(f.newServer(), "public.outbox")
	whole.db.Exec(t, hashedOutboxSQL)
	groups := []*relay{whole.another("even", whole.db, "public.outbox_[02]"), whole.another("odd", whole.db, "public.outbox_[13]")}
	for _, group := range groups {
		delete(group.options, "slot.recover")
		requireWords(t, group.setUp(), "slot recovery is off", "docs/scaling.md#groups-of-partitions")
		group.start()
	}
	f.startWriting(whole.db, "public")
	for _, group := range groups {
		if report := group.terminal().run("outbox-relay -config outbox.conf -check"); strings.Contains(report, "ALTER PUBLICATION") {
			t.Errorf("the check would change the publication of a healthy group:\n%s", report)
		}
	}

	f.stopWriting("public")
	for _, group := range groups {
		group.remove()
	}
	whole.options["snapshot.mode"] = "no_data"
	whole.setUp()
	whole.start()
	f.startWriting(whole.db, "public")
	whole.loseSlot()
	must(t, f.judge().AtLeastOnce())
}
