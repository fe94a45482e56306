package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// busyKinds make the database slow or full while the replication connection works. They have rounds of their own,
// because any other fault could explain a lost session or a duplicate.
func busyKinds() []*kind {
	return []*kind{
		{name: "sql-slow", uses: databaseLink, weight: 2, busy: true, gentle: true, do: slowSQL},
		{name: "sql-pool-blocked", uses: databaseLink, weight: 2, busy: true, gentle: true, do: blockPool},
		{name: "connections-exhausted", uses: database, weight: 3, busy: true, gentle: true, do: exhaustConnections},
	}
}

const (
	busyShare = 11 // one round in so many has a busy database
	// longBusyFault outlasts the relay's timeouts of 30 seconds.
	longBusyFault = 36 * time.Second
)

// drawsBusy draws no lot, so the fixed seeds keep their plans.
func drawsBusy(seed uint64) bool { return seed%busyShare == 0 }

// drawBusy draws one or two faults that last for seconds, in half of the rounds with a progress table and a standby relay.
func (p *plan) drawBusy(r *rand.Rand, kinds []*kind) {
	p.length = time.Duration(4000+r.IntN(8000)) * time.Millisecond
	if r.IntN(8) == 0 && !p.polling {
		p.length = longBusyFault
	}
	for range 3 {
		p.addFault(r, kinds)
	}
	for i := range p.faults {
		p.faults[i].at, p.faults[i].lasts = 0, p.length
	}
	p.load.RowsPerSecond, p.load.HugeShare, p.others = min(p.load.RowsPerSecond, 100), 0, 0
	if r.IntN(2) == 0 {
		p.deployment = &deployment{layout: identityTable, recover: true, retention: time.Second, format: plainFormat}
		p.options = append(p.options, "-slot.recover")
	}
}

// watchSession returns a check that a streaming relay has kept its session in a round with a busy database.
// A polling relay cannot work without queries, and may lose its lease.
func (r *round) watchSession(ctx context.Context) (mustBeKept func()) {
	if r.plan.polling || !r.plan.has(func(k *kind) bool { return k.busy }) {
		return func() {}
	}
	before, err := r.awaitWalsender(ctx)
	return func() {
		after, afterErr := r.walsender(ctx)
		if err := errors.Join(err, afterErr); err != nil {
			r.fail("%v", err)
		} else if after != before {
			r.fail("a busy database cost the relay its session: the slot had walsender %d, and now has %d", before, after)
		}
	}
}

// awaitWalsender returns the walsender once it streams to the relay.
func (r *round) awaitWalsender(ctx context.Context) (pid int, _ error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	err := wait.Poll(ctx, 50*time.Millisecond, func(ctx context.Context) error {
		return query(ctx, r.stand.postgres, &pid, `SELECT pid FROM pg_stat_replication JOIN pg_replication_slots ON active_pid = pid
			WHERE slot_name = '`+r.name+`' AND flush_lsn IS NOT NULL`)
	})
	return pid, err
}

func slowSQL(ctx context.Context, r *round, f fault) error {
	return disturbSQL(ctx, r, f, faultproxy.Faults{Delay: time.Duration(200+f.lot%4000) * time.Millisecond})
}

func blockPool(ctx context.Context, r *round, f fault) error {
	return disturbSQL(ctx, r, f, faultproxy.Faults{Stall: true})
}

func disturbSQL(ctx context.Context, r *round, f fault, faults faultproxy.Faults) error {
	r.stand.toPostgres.SetSQL(faults)
	defer r.stand.toPostgres.Heal()
	pause(ctx, f.lasts)
	return nil
}

// exhaustConnections takes every free connection of the server, and also each one that is released meanwhile.
func exhaustConnections(ctx context.Context, r *round, f fault) error {
	const tooManyConnections = "53300"
	for end := time.Now().Add(f.lasts); time.Now().Before(end) && ctx.Err() == nil; {
		conn, err := pgx.Connect(ctx, r.stand.postgres.DSN("postgres"))
		if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == tooManyConnections {
			pause(ctx, 50*time.Millisecond)
			continue
		}
		if err != nil {
			return fmt.Errorf("occupy a connection: %w", err)
		}
		defer conn.Close(ctx) //nolint:errcheck // it was never used
	}
	return nil
}
