package main

import (
	"context"
	"fmt"
	"regexp"
	"syscall"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// relayKinds are the faults of the relay's own process.
func relayKinds() []*kind {
	return []*kind{
		{name: "relay-kill", uses: relays, weight: 10, do: killRelay},
		{name: "relay-freeze", uses: relays, weight: 4, gentle: true, do: freezeRelay},
		{name: "relay-restart", uses: relays, weight: 5, gentle: true, do: restartRelay},
		{name: "relay-overtaken", alone: true, uses: relays, polls: true, weight: 8, do: overtake},
		{name: "relay-takeover", alone: true, uses: relays, weight: 4, do: takeOver},
		{name: "password-rotated", alone: true, uses: append(append([]string{}, relays...), database...), weight: 4, late: true, do: rotatePassword},
	}
}

// killRelay ends the relay with SIGKILL, several times; some of the kills come before it streams.
func killRelay(ctx context.Context, r *round, f fault) error {
	random := f.random()
	times := 1 + random.IntN(4)
	for range times {
		if err := r.relay.kill(); err != nil {
			return err
		}
		if err := r.relay.start(); err != nil {
			return err
		}
		pause(ctx, time.Duration(random.Int64N(int64(2*f.lasts)/int64(times))))
	}
	return nil
}

func freezeRelay(ctx context.Context, r *round, f fault) error {
	if err := r.relay.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	pause(ctx, f.lasts)
	return r.relay.signal(syscall.SIGCONT)
}

// overtake freezes the relay for longer than its lease, while a second one waits for that.
func overtake(ctx context.Context, r *round, f fault) error {
	spare, err := r.launch()
	if err != nil {
		return fmt.Errorf("start a second relay: %w", err)
	}
	pause(ctx, f.lasts)
	if err := r.relay.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	pause(ctx, lease+f.lasts)
	if err := r.relay.signal(syscall.SIGCONT); err != nil {
		return err
	}
	pause(ctx, f.lasts)
	return r.relay.replace(spare)
}

// restartRelay is a deploy: SIGTERM, then a new process. Other faults may keep the relay from draining.
func restartRelay(ctx context.Context, r *round, f fault) error {
	code, err := r.relay.stop(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	r.unconfirmed.CompareAndSwap(false, code == exitUnconfirmed)
	if code != 0 && code != exitUnconfirmed && !r.awaitsOperator(code) || code == exitUnconfirmed && len(r.plan.faults) == 1 {
		r.fail("exit code %d after SIGTERM in the middle of the load", code)
	}
	pause(ctx, f.lasts/4)
	return r.relay.start()
}

// takeOver starts a second relay, which waits for the slot, and kills the first.
func takeOver(ctx context.Context, r *round, f fault) error {
	spare, err := r.launch()
	if err != nil {
		return fmt.Errorf("start a second relay: %w", err)
	}
	pause(ctx, f.lasts)
	return r.relay.replace(spare)
}

// rotatePassword changes the password of the relay's role while a second relay waits for the first, cuts their sessions,
// and tells both the new one later. Then the second must be able to take over.
func rotatePassword(ctx context.Context, r *round, f fault) error {
	spare, err := r.launch()
	if err != nil {
		return fmt.Errorf("start a second relay: %w", err)
	}
	in, cancel := context.WithTimeout(context.WithoutCancel(ctx), startTimeout)
	defer cancel()
	if _, err := spare.WaitLog(in, 0, procs.Regexp(letIn)); err != nil {
		return fmt.Errorf("wait until the second relay waits: %w", err)
	}
	password := fmt.Sprint(f.lot)
	err = r.stand.postgres.Exec(in, `ALTER ROLE `+relayRole+` PASSWORD '`+password+`'`,
		`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '`+relayRole+`'`)
	if err != nil {
		return fmt.Errorf("change the password: %w", err)
	}
	pause(ctx, f.lasts)
	if err := r.stand.writePassword(password); err != nil {
		return err
	}
	pause(ctx, f.lasts)
	return r.relay.replace(spare)
}

// letIn is what a relay says when the server has let it in, whether it waits or not.
var letIn = regexp.MustCompile(`"message":"(waiting for the replication slot|waiting for the lease|streaming)"`)
