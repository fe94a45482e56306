package main

import (
	"context"
	"errors"
	"fmt"
)

// settingsKinds change the settings and privileges under which the relays work, and their mode.
func settingsKinds() []*kind {
	return []*kind{
		{name: "role-settings", uses: database, weight: 3, do: changeRoleSettings},
		{name: "database-settings", uses: database, weight: 3, do: changeDatabaseSettings},
		{name: "privilege-revoked", uses: table, weight: 2, halts: true, do: revokeSelect},
		{name: "row-security", uses: table, weight: 2, halts: true, do: hideRows},
		{name: modeSwitched, uses: relays, weight: 14, do: switchMode},
	}
}

func changeRoleSettings(ctx context.Context, r *round, _ fault) error {
	return r.applySettings(ctx, "ROLE "+relayRole+" IN DATABASE "+r.name,
		`statement_timeout = '200ms'`, `lock_timeout = '20ms'`, `idle_in_transaction_session_timeout = '200ms'`, `idle_session_timeout = '500ms'`,
		`search_path = ''`, `default_transaction_isolation = 'serializable'`, `synchronous_commit = off`)
}

func changeDatabaseSettings(ctx context.Context, r *round, _ fault) error {
	return r.applySettings(ctx, "DATABASE "+r.name,
		`default_transaction_isolation = 'repeatable read'`, `DateStyle = 'German'`, `IntervalStyle = 'sql_standard'`, `TimeZone = 'Asia/Kathmandu'`,
		`bytea_output = 'escape'`, `quote_all_identifiers = on`, `enable_indexscan = off`, `client_min_messages = error`)
}

// applySettings also terminates the relays' sessions, because only new ones get the settings.
func (r *round) applySettings(ctx context.Context, target string, settings ...string) error {
	var statements []string
	for _, setting := range settings {
		statements = append(statements, "ALTER "+target+" SET "+setting)
	}
	if err := r.transaction(ctx, statements...); err != nil {
		return err
	}
	return r.exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1`, relayRole)
}

func revokeSelect(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f, `REVOKE SELECT ON outbox FROM `+relayRole, `GRANT SELECT ON outbox TO `+relayRole)
}

// hideRows lets the relay's role see only some of the rows for a while.
func hideRows(ctx context.Context, r *round, f fault) error {
	return r.steps(ctx, f, `CREATE POLICY even ON outbox USING (position % 2 = 0); ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`,
		`ALTER TABLE outbox DISABLE ROW LEVEL SECURITY`)
}

const modeSwitched = "mode-switched"

// switchMode restarts both relays in the other mode, in either order. It may switch back without
// waiting for the first switch to complete.
func switchMode(ctx context.Context, r *round, f fault) error {
	r.tenantSetup.Lock()
	defer r.tenantSetup.Unlock()
	if !r.plan.polling && !r.plan.deployment.recover { // otherwise it is set up, and a swapped table needs =adopt
		if err := r.setUpProgress(ctx, r.name); err != nil {
			return err
		}
	}
	random := f.random()
	for range 1 + random.IntN(2) {
		r.polls.Store(!r.polls.Load())
		r.note("switching to %s", r.mode())
		both := r.relays()
		random.Shuffle(len(both), func(i, j int) { both[i], both[j] = both[j], both[i] })
		for _, one := range both {
			code, err := one.stop(context.WithoutCancel(ctx))
			if err == nil && code != 0 && code != exitUnconfirmed && !r.awaitsOperator(code) {
				err = fmt.Errorf("exit code %d after SIGTERM; last lines:\n%s", code, one.current().Tail(10))
			}
			if err := errors.Join(err, one.start()); err != nil {
				return err
			}
			pause(ctx, f.lasts/2)
		}
	}
	return nil
}
