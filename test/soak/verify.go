package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// audit is the result of -verify.
type audit struct {
	code   int
	output string
	Total  struct{ Missing, Different, Stale, Undecidable int }
}

// mustAgreeWithVerify runs -verify on the rows that are still in the tables. It must fail if the judge misses one of
// those rows, and otherwise find no more than the judge. The pruner must have stopped.
//
// The judge orders a key's events by their versions, and -verify by their positions. So a key is stale for
// -verify, and not for the judge, if the two orders end differently.
func (r *round) mustAgreeWithVerify(ctx context.Context, remaining func(judge.Committed) bool) {
	misnumbered, countErr := r.misnumberedKeys(ctx)
	verify := r.verifyAlone
	if misnumbered > 0 && len(r.problems) == 0 {
		verify = r.verifyBesideRelay
	}
	different := r.sentWithoutAddedHeader(ctx, remaining)
	found, err := verify(ctx)
	switch total := found.Total; {
	case err != nil || countErr != nil:
		r.fail("run -verify: %v", errors.Join(err, countErr))
	case slices.ContainsFunc(r.report.Missing, remaining):
		if found.code == 0 {
			r.fail("-verify passed although events are missing:\n%s", found.output)
		}
	case len(r.report.Changed) > 0:
		// The round fails anyway, and -verify needs only one matching record of each row.
	case total.Missing+total.Undecidable > 0, total.Different != different, total.Stale > len(r.stale)+misnumbered,
		(found.code == 0) != (total.Stale+different == 0):
		r.fail("-verify exited with code %d, but the judge found %d different rows, and only %d stale and %d misnumbered keys:\n%s",
			found.code, different, len(r.stale), misnumbered, found.output)
	}
}

func (r *round) verifyAlone(ctx context.Context) (audit, error) { return r.verify(ctx, time.Second) }

// verifyBesideRelay lets -verify decide about keys that look stale. It reports one only after the relay has
// confirmed a later position, because until then the relay might still repair the key.
func (r *round) verifyBesideRelay(ctx context.Context) (audit, error) {
	if err := r.relay.start(); err != nil {
		return audit{}, err
	}
	defer r.mustStop(ctx)
	r.mustBeReady(ctx)
	return r.verify(ctx, confirmTimeout)
}

// verify connects as the superuser, because a relay that only streams needs no SELECT. It replaces the round's short request
// timeout, because an audit gives up on a broker that is merely slow, where the relay retries.
func (r *round) verify(ctx context.Context, wait time.Duration) (found audit, err error) {
	proc, err := r.launch("-verify", "true", "-verify.wait", wait.String(), "-verify.format", "json",
		"-database.url", r.stand.postgres.DSN(r.name), "-request.timeout.ms", "30000")
	if err != nil {
		return found, err
	}
	found.code, err = proc.Wait(ctx)
	found.output = proc.Stdout() + proc.Stderr()
	if parseErr := json.Unmarshal([]byte(proc.Stdout()), &found); parseErr != nil {
		err = errors.Join(err, fmt.Errorf("exit code %d, and no report: %w\n%s", found.code, parseErr, found.output))
	}
	return found, errors.Join(err, proc.Close())
}
