package prune_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// noInheritRole lets the pruner change partitions only by switching to an owner that cannot read the progress table.
func (r *rig) noInheritRole() func(*prune.Config) {
	r.t.Helper()
	role, asRole := r.role()
	r.exec(strings.ReplaceAll(`ALTER ROLE $role NOINHERIT; CREATE ROLE $role_owner ROLE $role;
		GRANT SELECT ON outbox_relay, outbox_position_seq TO $role;
		ALTER TABLE outbox OWNER TO $role_owner; ALTER TABLE outbox_1 OWNER TO $role_owner;
		ALTER TABLE outbox_2 OWNER TO $role_owner; ALTER TABLE outbox_3 OWNER TO $role_owner`, "$role", role))
	return asRole
}

func TestProofBySlotDropsPartitionsAsAnOwnerWithoutAccessToProgress(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "replication")
	asRole := r.noInheritRole()
	r.writeKeys("a b c")
	r.mustPass(asRole, drop, assumeDelivered)
	r.want("")
	r.until(`SELECT to_regclass('outbox_1') IS NULL`)
}

func TestOwnerThatMustReadProgressGetsARepair(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	asRole := r.noInheritRole()
	r.writeKeys("a b c")
	err := r.pass(asRole, drop)
	r.refused(err, errclass.Configuration, "GRANT SELECT")
	r.exec(printed.SQL(t, err.Error()))
	r.mustPass(asRole, drop)
	r.want("")
}

func TestTableThatJoinsAnUnlistedRelayKeepsItsRowsForRecovery(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]string{"slot intact": "true, NULL", "slot lost": "false, 0"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := keyedRig(t, "polling")
			r.exec(`CREATE TABLE other (position bigserial)`)
			r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, checkpoint_at, fresh, start_position)
				VALUES ($1, 'other', 'replication', 0, now(), false, 0), ($1, 'outbox', 'replication', 0, NULL, `+row+`)`, secondRelay)
			r.writeKeys("a b")
			r.passWithAlert(1)
			r.want("1 2")
			r.exec(`UPDATE outbox_relay SET done = 2, fresh = false, start_position = 0, checkpoint_at = now() WHERE name = $1`, secondRelay)
			r.passWithAlert(0)
			r.want("")
		})
	}
}

func TestUnlistedRelayIsAwaitedInAnUnmigratedProgressTable(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "replication")
	r.exec(`DROP TABLE outbox_relay; ` + oldProgressDDL)
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done) VALUES ($1, 'outbox', 'polling', 3)`, secondRelay)
	r.writeKeys("a b c d")
	r.passWithAlert(1, drop)
	r.want("4")
}
