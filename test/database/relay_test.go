package database_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The exit codes, as the README promises them.
const (
	exitConfig = 2 // the configuration must change
	exitHuman  = 3 // a person must decide
)

// relay is one process of the relay.
type relay struct{ *proctest.Relay }

// launch starts a relay and waits for nothing.
func (r *rig) launch(t testing.TB, extra ...string) *relay {
	t.Helper()
	return r.launchIn(t, nil, extra...)
}

// launchIn is launch with more in the environment.
func (r *rig) launchIn(t testing.TB, env []string, extra ...string) *relay {
	t.Helper()
	args := append([]string{
		"-database.url", r.dsn, "-slot.name", r.db.Name, "-bootstrap.servers", r.bootstrap, "-route.topic.replacement", topic,
		"-table.include.list", "public.outbox",
	}, extra...)
	return &relay{proctest.Launch(t, procs.Config{Args: args, Env: env})}
}

// stream starts a relay and waits until it streams.
func (r *rig) stream(t testing.TB, extra ...string) *relay {
	t.Helper()
	p := r.launch(t, extra...)
	p.Streaming(t)
	return p
}

// mustTurnRed demands that /readyz turns red, for a reason with these words, and that the log has it as an error.
func (p *relay) mustTurnRed(t testing.TB, words ...string) {
	t.Helper()
	line := p.Await(t, 0, "new rows may not be relayed")
	for _, word := range words {
		p.awaitRedFor(t, word)
		if !strings.Contains(line.Text, word) {
			t.Errorf("not %q in %s", word, line.Text)
		}
	}
}

// dropSlot drops the rig's slot, once nobody reads it any more.
func (r *rig) dropSlot(t testing.TB) {
	t.Helper()
	wait.Until(t, patience, "the slot is dropped", func(ctx context.Context) error {
		var dropped int
		err := queryAt(ctx, r.db.DSN, `SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots WHERE slot_name = '`+r.db.Name+`'`, &dropped)
		if err != nil {
			return fmt.Errorf("drop the slot: %w", err)
		}
		return nil
	})
}
