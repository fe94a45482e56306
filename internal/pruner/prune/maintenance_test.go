package prune_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestPartitionsAreCreatedAndDetachedAsTheOwner(t *testing.T) {
	t.Parallel()
	r := newRig(t, partitionedDDL)
	name, role := r.role()
	r.exec(fmt.Sprintf(`CREATE ROLE owner_%[1]s ROLE %[1]s; GRANT CREATE ON SCHEMA public TO owner_%[1]s;
		GRANT EXECUTE ON FUNCTION pg_stat_reset_replication_slot(text) TO %[1]s;
		ALTER TABLE outbox OWNER TO owner_%[1]s; ALTER TABLE outbox_10 OWNER TO owner_%[1]s`, name))
	ahead := func(c *prune.Config) { c.Ahead = 2 }
	r.refused(r.pass(role, ahead), errclass.Human, "does not exist") // inserts must work even without the slot
	if n := one[int](r, `SELECT count(*) FROM pg_tables WHERE tablename ~ '^outbox_p\d+$' AND tableowner = $1`, "owner_"+name); n != 2 {
		t.Errorf("the owner has %d new partitions, want 2\n%s", n, r.log)
	}
	r.createSlot(r.slot)
	r.mustPass(role, func(c *prune.Config) { c.Ahead = 3 })
	r.exec(`INSERT INTO outbox VALUES (1, current_date - 10), (2, current_date + 3)`)
	detach := func(c *prune.Config) { c.Partitions = prune.Detach }
	r.refused(r.pass(role, detach, impatient), errclass.Transient, "has not confirmed")
	r.want("1 2")
	r.mustPass(role, detach)
	r.want("2")
	if n := one[int](r, `SELECT count(*) FROM outbox_10`); n != 1 {
		t.Errorf("the detached partition has %d rows, want 1", n)
	}
	r.mustPass(role)
	r.want("")
}

func TestUnlistedSlotIsReported(t *testing.T) {
	t.Parallel()
	r := started(t, pgtest.NewDB(t), tableDDL)
	r.createSlot(r.slot + "_other")
	defer r.follow()()
	pruner := prune.New(r.config())
	if err := pruner.Run(r.ctx()); err != nil {
		t.Fatal(err)
	}
	if got := pruner.Status().Tables[0].UnlistedSlots; !slices.Equal(got, []string{r.slot + "_other"}) {
		t.Errorf("got unlisted slots %v", got)
	}
}

// The other tests use the default server. This one covers the oldest version in every run.
func TestPostgreSQL14(t *testing.T) {
	t.Parallel()
	r := started(t, pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{Major: 14})), partitionedDDL)
	r.exec(`INSERT INTO outbox VALUES (1, current_date - 10), (2, current_date + 400)`)
	r.refusedLate()
	r.want("1 2")
	r.mustPass(drop)
	r.want("")
	r.wantPartitions("0")
	r.dropSlot(r.slot)
	r.insert(3)
	r.createSlot(r.slot)
	r.mustPass()
	r.insert(4)
	r.mustPass()
	r.want("3")
}
