package provision

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

func TestDecide(t *testing.T) {
	t.Parallel()
	columns := [...]Circumstances{{}, {NeedsPolling: true}, {OwesRows: true}, {PrunerInUse: true}, {Unproven: true, OwesRows: true}}
	for defect, row := range map[Defect][len(columns)]Decision{
		BrokenRelay:             {Fail, Fail, Fail, Fail, Ignore},
		UnstreamedRows:          {Fail, Fail, Fail, Fail, Ignore},
		UnusablePosition:        {Warn, Fail, Fail, Warn, Ignore},
		UnusableProgress:        {Warn, Fail, Fail, Warn, Ignore},
		NoSlotRecovery:          {Warn, Fail, Fail, Warn, Ignore},
		BrokenPruner:            {Warn, Warn, Warn, Fail, Ignore},
		NoReplicationConnection: {Warn, Warn, Warn, Warn, Ignore},
		RetiredTable:            {Warn, Warn, Warn, Warn, Ignore},
		UnlistedTable:           {Warn, Warn, Warn, Warn, Ignore},
		Harmless:                {Ignore, Ignore, Ignore, Ignore, Ignore},
	} {
		for i, circumstances := range columns {
			if got := Decide(defect, circumstances); got != row[i] {
				t.Errorf("%s with %+v: got %s, want %s", defect, circumstances, got, row[i])
			}
		}
	}
}

func TestClassify(t *testing.T) {
	t.Parallel()
	unlisted := errclass.Configuration.Problem(repair.ReasonTableUnnamed, "not listed")
	for _, c := range []struct {
		problem source.Problem
		tables  *source.Tables
		want    Defect
	}{
		{source.Problem{Effect: source.Blocks, Subject: source.AboutReplication}, nil, BrokenRelay},
		{source.Problem{Effect: source.Withholds}, nil, BrokenRelay},
		{source.Problem{Effect: source.KeepsPolling, Subject: source.AboutPublication}, nil, BrokenRelay},
		{source.Problem{Effect: source.KeepsPolling, Subject: source.AboutReplication}, nil, NoReplicationConnection},
		{source.Problem{Effect: source.Incomplete}, nil, UnstreamedRows},
		{source.Problem{Effect: source.Untracked}, nil, NoSlotRecovery},
		{source.Problem{Effect: source.Unprotected}, &source.Tables{Ready: 1, Unready: 1}, NoSlotRecovery},
		{source.Problem{Effect: source.Unprotected}, &source.Tables{Err: errors.New("unreadable")}, NoSlotRecovery},
		{source.Problem{Effect: source.Unprotected}, &source.Tables{Ready: 1}, RetiredTable},
		{source.Problem{Effect: source.Harmless, Err: unlisted}, nil, UnlistedTable},
		{source.Problem{Effect: source.Harmless, Err: errors.New("other")}, nil, Harmless},
	} {
		if got := Classify(c.problem, c.problem.Err, c.tables); got != c.want {
			t.Errorf("%+v with %+v: got %q, want %q", c.problem, c.tables, got, c.want)
		}
	}
}

func TestAJoiningTableFailsThePlanOnlyIfItsRowsAreBlocked(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		d := randomDatabase(t, random, true)
		d.config.AddPosition = true
		d.setUpFully()
		d.slot.State = dbstate.SlotUsable
		for oid := range d.rows {
			d.rows[oid] = progress.Registration{OID: oid, Started: true}
		}
		joining := d.addTable(dbstate.Name{Schema: "public", Table: "joining"})
		d.outboxes = append(d.outboxes, joining)
		d.addPosition(joining)
		joining.neverUsed, d.config.NoRecovery = random.IntN(3) == 0, random.IntN(4) == 0
		published := random.IntN(2) == 0
		if published {
			joining.unpublished = nil
		}
		blocked := !joining.neverUsed && !d.config.NoRecovery
		switch random.IntN(3) {
		case 0:
			joining.Position.Cache = 20
		case 1:
			d.progressProblem = errors.New("row-level security")
		default:
			blocked = false
		}
		plan, err := d.plan()
		if err != nil {
			t.Fatal(err)
		}
		publishes := slices.ContainsFunc(plan.Steps, func(step *Step) bool {
			return slices.ContainsFunc(step.Changes, func(c Change) bool { return c.Kind == Publish })
		})
		if (plan.Problems != nil) != blocked || publishes != (!published && !blocked) {
			t.Errorf("blocked=%t and published=%t, but publishes=%t with the problems %v", blocked, published, publishes, plan.Problems)
		}
	})
}
