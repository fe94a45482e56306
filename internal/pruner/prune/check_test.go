package prune_test

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

// stampingRole also has the optional privilege with which a pass recognizes its slot. Without it, a pass fails
// if another test's checkpoint moves the slot's restart_lsn.
func (r *rig) stampingRole() (name string, change func(*prune.Config)) {
	r.t.Helper()
	name, change = r.role()
	r.exec(`GRANT EXECUTE ON FUNCTION pg_stat_reset_replication_slot(text) TO ` + name)
	return name, change
}

func TestCheckPredictsDeleteWithoutReplicaIdentity(t *testing.T) {
	t.Parallel()
	r := newRig(t, tableDDL)
	r.exec(`ALTER TABLE outbox REPLICA IDENTITY NOTHING; CREATE PUBLICATION replica FOR ALL TABLES`)
	r.createSlot(r.slot)
	_, role := r.stampingRole()
	checked := prune.Check(r.ctx(), r.config(role))
	stop := r.follow()
	first := r.pass(role)
	r.insert(1)
	err := cmp.Or(first, r.pass(role))
	stop()
	if err == nil || checked.ExitCode != daemon.Code(err) {
		t.Fatalf("the check ends with %d, and a pass with %d: %v", checked.ExitCode, daemon.Code(err), err)
	}
	if !strings.Contains(err.Error(), "REPLICA IDENTITY FULL") {
		t.Errorf("the pass prints no repair: %v", err)
	}
	for _, finding := range checked.Checks {
		r.exec(finding.Repair)
	}
	r.mustPass(role)
	if code := prune.Check(r.ctx(), r.config(role)).ExitCode; code != daemon.OK {
		t.Errorf("after the repair, the check ends with %d", code)
	}
}

func TestCheckPredictsReadOnlyTransactions(t *testing.T) {
	t.Parallel()
	r := newRig(t, tableDDL)
	r.createSlot(r.slot)
	name, role := r.stampingRole()
	r.exec(`ALTER ROLE ` + name + ` SET default_transaction_read_only = on`)
	checked := prune.Check(r.ctx(), r.config(role))
	stop := r.follow()
	err := r.pass(role)
	stop()
	if err == nil || checked.ExitCode != daemon.Code(err) {
		t.Fatalf("the check ends with %d, and a pass with %d: %v", checked.ExitCode, daemon.Code(err), err)
	}
	for _, finding := range checked.Checks {
		r.exec(finding.Repair)
	}
	r.mustPass(role)
}

func TestCheckEndsOnlySQLWithASemicolon(t *testing.T) {
	t.Parallel()
	const line = `host "shop" "pruner" CLIENT-ADDRESS scram-sha-256`
	for want, problem := range map[string]error{
		line:                  repair.Command(errors.New("add this line to pg_hba.conf"), line),
		"ALTER ROLE p LOGIN;": repair.SQL(errors.New("the role may not log in"), "ALTER ROLE p LOGIN"),
	} {
		checked := prune.Check(t.Context(), prune.Config{Connect: func(context.Context) (*pgx.Conn, error) { return nil, problem }})
		if len(checked.Checks) != 1 || checked.Checks[0].Repair != want {
			t.Errorf("got %+v, want the repair %s", checked.Checks, want)
		}
	}
}
