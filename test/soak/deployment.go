package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// deployment is the part of a plan that only rounds with actions have. They run like a production
// system: a standby relay, the pruner, and a role with only the documented privileges.
type deployment struct {
	layout      layout
	recover     bool          // the relays run with -slot.recover
	retention   time.Duration // of the pruner
	tenants     int           // further outbox tables, each in its own schema
	numericIDs  bool          // each table numbers its events from 1
	format      format
	deadLetters bool // some events have an invalid topic name, and the relays a dead-letter topic

	// These apply to rounds with redrives.
	oversizedEvery    int    // one event in so many becomes a dead letter
	secondMode        string // of the second relay; "" if there is none
	deadLettersExpire bool   // Kafka removes them before the last redrive
}

const createPrunerState = `CREATE TABLE outbox_pruner (name text PRIMARY KEY, state jsonb NOT NULL, updated_at timestamptz NOT NULL DEFAULT now())`

// drawActions draws one or two actions, and in half of the rounds one of the other faults.
func (p *plan) drawActions(r *rand.Rand, kinds []*kind) {
	p.addFault(r, where(kinds, func(k *kind) bool { return k.action }))
	p.drawDeployment(r, kinds)
}

// drawDeployment completes a plan that has its first action.
func (p *plan) drawDeployment(r *rand.Rand, kinds []*kind) {
	possible := slices.DeleteFunc(slices.Clone(layouts), func(l layout) bool { return !p.faults[0].kind.fitsLayout(l) })
	d := &deployment{layout: possible[r.IntN(len(possible))], recover: r.IntN(2) == 0, retention: time.Duration(r.IntN(2)) * time.Second}
	d.tenants, d.numericIDs = r.IntN(mostTenants+1), r.IntN(2) == 0
	d.format, d.deadLetters = formats[r.IntN(len(formats))], r.IntN(3) == 0
	if actions := where(kinds, func(k *kind) bool { return k.action && k.fitsLayout(d.layout) }); len(actions) > 0 {
		p.addFault(r, actions)
	}
	if others := where(kinds, func(k *kind) bool { return !k.action && !k.alone }); r.IntN(2) == 0 && len(others) > 0 {
		p.addFault(r, others)
	}
	if p.has(func(k *kind) bool { return k.needsUUID }) {
		d.layout, d.numericIDs = identityTable, false
	}
	if p.has(func(k *kind) bool { return k.tenants }) {
		d.tenants, d.recover = max(d.tenants, 1), true
	}
	d.recover = d.recover || (p.idle && !p.polling)
	if d.recover = d.recover || p.needsCheckpoint() || p.has(func(k *kind) bool { return k.losesSlot }); d.recover {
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
	if d.tenants > 0 {
		text += fmt.Sprintf(", %d more tables", d.tenants)
	}
	if d.numericIDs {
		text += ", numeric ids"
	}
	if d.format != plainFormat {
		text += ", " + string(d.format)
	}
	if d.deadLetters {
		text += ", dead letters"
	}
	if d.oversizedEvery > 0 {
		text += fmt.Sprintf(", one event in %d too large", d.oversizedEvery)
	}
	if d.deadLettersExpire {
		text += ", expiring dead letters"
	}
	if d.secondMode != "" {
		text += ", a second relay in " + d.secondMode + " mode"
	}
	return text
}

// prepareDeployment creates what an administrator would before the first start.
func (r *round) prepareDeployment(ctx context.Context) error {
	d := r.plan.deployment
	err := r.transaction(ctx, append(d.createTables(), createPrunerState, d.createPublication())...)
	if err == nil && d.oversizedEvery > 0 {
		err = r.transaction(ctx, d.oversizeEventsSQL())
	}
	if err == nil && !r.plan.polling {
		err = r.exec(ctx, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, r.name)
	}
	switch {
	case err != nil:
		return err
	case r.plan.polling || d.recover:
		return r.setUpProgress(ctx, r.name)
	}
	return r.setUpSlot(ctx, "-table.include.list", d.tableList())
}

// setUpProgress runs the relay's setup SQL. It is retried because it gives up on a lock after two seconds.
func (r *round) setUpProgress(ctx context.Context, slotName string) error {
	options := []string{
		"-database.user", relayRole, "-database.password.file", r.stand.passwordFile(), "-database.url", r.stand.postgres.DSN(r.name),
		"-table.include.list", r.plan.deployment.tableList(),
	}
	return r.withConn(ctx, func(*pgx.Conn) error {
		return procs.SetUpPolling(ctx, r.stand.relay, r.stand.postgres.DSN(r.name), slotName, options...)
	})
}

// startDeployment adds the standby, any second relay and the pruner to a running relay.
func (r *round) startDeployment(ctx context.Context) (err error) {
	d := r.plan.deployment
	if err := r.standby.start(); err != nil {
		return err
	}
	if r.plan.redrives() {
		if err := r.addOutput(ctx, r.relay, r.consumer, commonDeadLetters); err != nil {
			return err
		}
	}
	if d.secondMode != "" {
		if err := r.startSecondRelay(ctx); err != nil {
			return err
		}
	}
	switch {
	case d.recover:
		err = r.await(ctx, `SELECT bool_and(checkpoint_at IS NOT NULL AND NOT fresh) FROM outbox_relay`)
	case r.plan.polling:
		err = r.await(ctx, `SELECT bool_and(NOT fresh) FROM outbox_relay`)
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
	if err := r.await(ctx, `SELECT EXISTS (SELECT id FROM ledger WHERE aggregatetype = $1 EXCEPT SELECT id::text FROM outbox)`, r.types[0]); err != nil {
		r.note("nothing is pruned yet: %v", err)
	}
}

// launchPruner starts a pruner that deletes rows as early as it can.
func (r *round) launchPruner(more ...string) (*procs.Proc, error) {
	return procs.Start(procs.Config{Path: r.stand.pruner, Args: append([]string{
		"-database.url", r.stand.postgres.DSN(r.name), "-slot.name", r.name, "-retention", r.plan.deployment.retention.String(),
		"-interval", "1s", "-pause", "0s", "-confirm.timeout", "5s", "-web.listen-address", "127.0.0.1:0",
		"-table.include.list", r.plan.deployment.tableList(),
	}, more...)})
}

// stopPruner leaves the remaining rows to -verify.
func (r *round) stopPruner() {
	if !r.pruner.Running() {
		r.fail("the pruner has exited; last lines:\n%s", r.pruner.Tail(5))
	}
	if err := r.pruner.Kill(); err != nil {
		r.fail("stop the pruner: %v", err)
	}
}

// judgeDeployment completes the report of a round with actions.
func (r *round) judgeDeployment(ctx context.Context) {
	kept, err := r.remainingIDs(ctx)
	if err != nil {
		r.fail("%v", err)
	}
	r.pruned = r.report.Committed - len(kept)
	r.mustAgreeWithVerify(ctx, func(row judge.Committed) bool { return kept[row.ID] })
	r.recoveries = r.logged("slot recovery started")
	polled := r.plan.polling || r.recoveries > 0 || r.logged(`"mode":"polling"`) > 0
	if polled && r.plan.has(func(k *kind) bool { return k.reorders }) {
		r.report.Inversions, r.stale = nil, nil
	}
}
