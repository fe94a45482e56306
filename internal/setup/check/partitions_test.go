package check_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// Another relay may read the other partitions, so publishing the parent would pause this one, and listing it would duplicate events.
func TestRelayOfAPartitionGetsNoSuggestion(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.db.Exec(t, `CREATE TABLE hashed_outbox (LIKE outbox) PARTITION BY HASH (aggregateid);
		CREATE TABLE part_0 PARTITION OF hashed_outbox FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		ALTER PUBLICATION outbox_relay SET TABLE part_0`)
	for list, wanted := range map[string]bool{"public.part_0": false, "public.missing": true} {
		var err error
		if r.config.Replication.Tables.IncludeTables, err = dbstate.ParseList(list); err != nil {
			t.Fatal(err)
		}
		report := r.run(t)
		if suggested := find(report, "postgresql.suggestion") != nil; suggested != wanted {
			t.Errorf("%s: suggestion %t, want %t:\n%s", list, suggested, wanted, text(t, report))
		}
	}
}
