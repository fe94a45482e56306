package partitions_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The documented bounds, counted from the cut.
const (
	notReadyBound         = 10 * time.Second
	lockBound             = 15 * time.Second
	postgresTakeoverBound = 20 * time.Second
	kafkaTakeoverBound    = 30 * time.Second
	backendBound          = time.Minute
	// longFault outlasts request.timeout.ms and the relay's other timeouts of 30 seconds.
	longFault = 45 * time.Second
)

const checkInterval = 500 * time.Millisecond

// eventually waits until check passes.
func (tr *trial) eventually(what string, check func(context.Context) error) {
	tr.t.Helper()
	if err := wait.Poll(tr.Context(), checkInterval, check); err != nil {
		tr.t.Fatalf("wait until %s: %v", what, err)
	}
}

// within is eventually with a bound, counted from the cut. It logs the time.
func (tr *trial) within(bound time.Duration, what string, check func(context.Context) error) {
	tr.t.Helper()
	tr.eventually(what, check)
	took := time.Since(tr.cutAt).Round(100 * time.Millisecond)
	tr.t.Logf("%s after %s", what, took)
	if took > bound {
		tr.t.Errorf("%s only after %s, want at most %s", what, took, bound)
	}
}

// throughout requires that check passes from one time after the cut until another. It runs in the background; call
// the returned function to wait for its end.
func (tr *trial) throughout(from, until time.Duration, check func(context.Context) error) (await func()) {
	done, cutAt := make(chan struct{}), tr.cutAt
	go func() {
		defer close(done)
		ctx := tr.t.Context()
		for delay := time.Until(cutAt.Add(from)); time.Since(cutAt) < until; delay = checkInterval {
			select {
			case <-ctx.Done():
				return
			case <-time.After(delay):
			}
			if err := check(ctx); err != nil && ctx.Err() == nil {
				tr.t.Errorf("%s after the cut: %v", time.Since(cutAt).Round(100*time.Millisecond), err)
				return
			}
		}
	}()
	tr.t.Cleanup(func() { <-done })
	return func() { <-done }
}

// responds is the check that an endpoint returns the status.
func responds(p *program, path string, want int) func(context.Context) error {
	return func(ctx context.Context) error {
		status, body, err := procs.Get(ctx, p.Addr, path)
		if err == nil && status != want {
			err = fmt.Errorf("%s returned %d, want %d: %s", path, status, want, body)
		}
		return err
	}
}

func notReady(p *program) func(context.Context) error {
	return responds(p, "/readyz", http.StatusServiceUnavailable)
}

// standsBy is the check that a relay waits for the slot or lease.
func standsBy(p *program) func(context.Context) error {
	return func(ctx context.Context) error {
		status, err := p.Status(ctx)
		if err == nil && status.State != "waiting_for_slot" {
			err = fmt.Errorf("the relay is %s, not a standby", status.State)
		}
		return err
	}
}

// holds is the check that a query returns true.
func (tr *trial) holds(sql string) func(context.Context) error {
	return func(context.Context) error {
		if !deployment.Query[bool](tr.Deployment, sql) {
			return errors.New("false: " + sql)
		}
		return nil
	}
}

func (tr *trial) awaitStatus(p *program, path string, want int) {
	tr.t.Helper()
	tr.eventually(fmt.Sprint(path, " returns ", want), responds(p, path, want))
}

func (tr *trial) awaitStandby(p *program) {
	tr.t.Helper()
	tr.eventually("the relay is a standby", standsBy(p))
}

// requireDelivery commits events for all partitions, and requires that they and all earlier ones arrive within the bound.
func (tr *trial) requireDelivery(bound time.Duration) {
	tr.t.Helper()
	tr.Exec(tr.InsertSQL() + ";" + tr.InsertSQL() + ";" + tr.InsertSQL())
	committed := tr.Committed()
	tr.within(bound, "events arrive again", func(context.Context) error {
		if missing := tr.Consumer.Missing(committed); len(missing) > 0 {
			return fmt.Errorf("%d are missing", len(missing))
		}
		return nil
	})
}

// requireBackendsEnd requires that PostgreSQL removes all backends of a host that was cut off.
func (tr *trial) requireBackendsEnd(h *host) {
	tr.t.Helper()
	tr.within(backendBound, "its backends are gone", tr.holds(`SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE client_addr = '`+string(h.addr)+`')`))
}

// requireWarning requires a warning or error, from line number mark on, that matches the pattern.
func (tr *trial) requireWarning(p *program, mark int, pattern string) {
	tr.t.Helper()
	match := procs.All(procs.Regexp(regexp.MustCompile(`"level":"(warn|error)"`)), procs.Regexp(regexp.MustCompile(pattern)))
	if _, err := p.WaitLog(wait.Context(tr.t, checkInterval), mark, match); err != nil {
		tr.t.Errorf("no warning matches %s: %v", pattern, err)
	}
}

// finish heals the network, and requires that no event is lost or out of order, that every key ends on its newest
// event, and that transactions allowed no duplicate. The relays that were cut off get the time to do harm.
func (tr *trial) finish(cutOff ...*program) judge.Report {
	tr.t.Helper()
	tr.stopWriting()
	tr.heal()
	for _, p := range cutOff {
		tr.awaitKernelSilent(p.host)
		if p.Running() {
			tr.awaitStatus(p, "/availablez", http.StatusOK)
		}
	}
	report := tr.RequireDelivered()
	if stale := judge.StaleKeys(tr.Committed(), tr.Consumer.Records()); len(stale) > 0 {
		tr.t.Errorf("keys end on an old event: %v", stale)
	}
	if tr.transactions {
		tr.must(report.ExactlyOnce())
	}
	return report
}

func (tr *trial) requireNeverLed(p *program) {
	tr.t.Helper()
	if strings.Contains(p.Stdout()+p.Stderr(), `"message":"streaming"`) {
		tr.t.Error("the standby took over")
	}
}

// awaitWrites waits until the writers have committed events for most keys.
func (tr *trial) awaitWrites() {
	tr.t.Helper()
	const rows = 16
	tr.must(tr.writers.WaitRows(tr.Context(), tr.writers.Rows()+rows))
}
