package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// deployment is the part of a plan that only rounds with actions have. They run like a production
// system: a standby relay, the pruner, and a role with only the documented privileges.
type deployment struct {
	layout    layout
	recover   bool          // the relays run with -slot.recover
	retention time.Duration // of the pruner
}

// layout is the kind of outbox table.
type layout string

const (
	identityTable    layout = "identity"
	serialTable      layout = "serial"
	partitionedTable layout = "partitioned"
)

var layouts = []layout{identityTable, serialTable, partitionedTable}

const eventColumns = `id uuid NOT NULL, aggregatetype varchar(255) NOT NULL, aggregateid varchar(255) NOT NULL, type varchar(255) NOT NULL, payload jsonb`

var createTable = map[layout]string{
	identityTable: `CREATE TABLE outbox (` + eventColumns + `, position bigint GENERATED ALWAYS AS IDENTITY, PRIMARY KEY (id))`,
	serialTable:   `CREATE TABLE outbox (` + eventColumns + `, position serial)`,
	partitionedTable: `CREATE TABLE outbox (` + eventColumns + `, position bigserial, day int DEFAULT 0, PRIMARY KEY (id, day)) PARTITION BY LIST (day);
		CREATE TABLE day_0 PARTITION OF outbox FOR VALUES IN (0)`,
}

// The ledger has a copy of every committed event, because the pruner and the actions delete from the outbox.
const (
	ledger       = "ledger"
	createLedger = `CREATE TABLE ledger (` + eventColumns + `);
		CREATE FUNCTION copy_to_ledger() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO ledger SELECT id, aggregatetype, aggregateid, type, payload FROM added; RETURN NULL; END $$`
	createLedgerTrigger = `CREATE TRIGGER ledger AFTER INSERT ON outbox REFERENCING NEW TABLE AS added EXECUTE FUNCTION copy_to_ledger()`
)

const createPrunerState = `CREATE TABLE outbox_pruner (name text PRIMARY KEY, state jsonb NOT NULL, updated_at timestamptz NOT NULL DEFAULT now())`

// drawActions draws one or two actions, and in half of the rounds one of the other faults.
func (p *plan) drawActions(r *rand.Rand, kinds []*kind) {
	actions := where(kinds, func(k *kind) bool { return k.action })
	p.addFault(r, actions)
	possible := slices.DeleteFunc(slices.Clone(layouts), func(l layout) bool { return !p.faults[0].kind.fitsLayout(l) })
	d := &deployment{layout: possible[r.IntN(len(possible))], recover: r.IntN(2) == 0, retention: time.Duration(r.IntN(2)) * time.Second}
	p.addFault(r, where(actions, func(k *kind) bool { return k.fitsLayout(d.layout) }))
	if others := where(kinds, func(k *kind) bool { return !k.action && !k.alone }); r.IntN(2) == 0 && len(others) > 0 {
		p.addFault(r, others)
	}
	if d.recover = d.recover || p.has(func(k *kind) bool { return k.losesSlot }); d.recover {
		p.options = append(p.options, "-slot.recover")
	}
	p.load.RowsPerSecond /= 2 // the ledger doubles the writes
	if r.IntN(4) == 0 {       // the pruner then empties the table, and the sequence takes long to catch up
		p.shape, p.load.RowsPerSecond, p.load.MaxRows, p.load.HugeShare = "a trickle", 40, 3, 0
	}
	p.deployment, p.others = d, min(p.others, 500)
}

func (d *deployment) String() string {
	text := fmt.Sprintf("%s table, pruned after %s", d.layout, d.retention)
	if d.recover {
		text += ", slot.recover"
	}
	return text
}

// prepareDeployment creates what an administrator would before the first start.
func (r *round) prepareDeployment(ctx context.Context) error {
	d := r.plan.deployment
	err := r.transaction(ctx, createTable[d.layout], `CREATE INDEX ON outbox (position)`, createLedger, createLedgerTrigger, createPrunerState,
		`CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert', publish_via_partition_root = true)`)
	if err == nil && !r.plan.polling {
		err = r.exec(ctx, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, r.name)
	}
	if err == nil && (r.plan.polling || d.recover) {
		err = r.setUpProgress(ctx)
	}
	return err
}

// setUpProgress runs the relay's setup SQL. It is retried because it gives up on a lock after two seconds.
func (r *round) setUpProgress(ctx context.Context) error {
	options := []string{"-database.user", relayRole, "-database.password.file", r.stand.passwordFile(), "-database.url", r.stand.postgres.DSN(r.name)}
	return r.withConn(ctx, func(*pgx.Conn) error {
		return procs.SetUpPolling(ctx, r.stand.relay, r.stand.postgres.DSN(r.name), r.name, options...)
	})
}

// startDeployment adds the standby and the pruner to a running relay.
func (r *round) startDeployment(ctx context.Context) (err error) {
	d := r.plan.deployment
	if err := r.standby.start(); err != nil {
		return err
	}
	switch {
	case d.recover:
		err = r.await(ctx, `SELECT checkpoint_at IS NOT NULL AND NOT fresh FROM outbox_relay`)
	case r.plan.polling:
		err = r.await(ctx, `SELECT NOT fresh FROM outbox_relay`)
	}
	if err != nil {
		return err
	}
	if r.pruner, err = r.launchPruner(); err != nil {
		return err
	}
	return r.await(ctx, `SELECT EXISTS (SELECT FROM outbox_pruner)`) // it never deletes rows from before its first pass
}

// awaitPruning delays the faults until the pruner is at work, unless it keeps rows for a while.
// On a busy machine, the load can keep the relay too far behind for that.
func (r *round) awaitPruning(ctx context.Context) {
	if d := r.plan.deployment; d == nil || d.retention > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	if err := r.await(ctx, `SELECT (SELECT count(*) FROM outbox) < (SELECT count(*) FROM ledger)`); err != nil {
		r.note("nothing is pruned yet: %v", err)
	}
}

// launchPruner starts a pruner that deletes rows as early as it can.
func (r *round) launchPruner(more ...string) (*procs.Proc, error) {
	return procs.Start(procs.Config{Path: r.stand.pruner, Args: append([]string{
		"-database.url", r.stand.postgres.DSN(r.name), "-slot.name", r.name, "-retention", r.plan.deployment.retention.String(),
		"-interval", "1s", "-pause", "0s", "-confirm.timeout", "5s", "-web.listen-address", "127.0.0.1:0",
	}, more...)})
}

// judgeDeployment completes the report of a round with actions.
func (r *round) judgeDeployment(ctx context.Context) {
	r.recoveries = r.logged("slot recovery started")
	polled := r.plan.polling || r.recoveries > 0 || r.logged(`"mode":"polling"`) > 0
	if polled && r.plan.has(func(k *kind) bool { return k.reorders }) {
		r.report.Inversions = nil
	}
	if !r.pruner.Running() {
		r.fail("the pruner has exited; last lines:\n%s", r.pruner.Tail(5))
	}
	kept, err := r.remainingIDs(ctx)
	if err != nil {
		r.fail("%v", err)
	}
	r.pruned = r.report.Committed - len(kept)
}
