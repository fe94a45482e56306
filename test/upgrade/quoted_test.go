package upgrade_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// docker --env-file passes quotes on, and the releases made them part of the publication's name.
// The slot cannot decode its backlog with any other publication.
func TestUpgradeKeepsAPublicationNamedWithQuotes(t *testing.T) {
	t.Parallel()
	d, old, next := newDeployment(t), released(t, release.First), current(t)
	d.createPrunerState(t)
	launch := func(path string, args ...string) *proctest.Relay {
		return proctest.Launch(t, procs.Config{
			Path: path,
			Args: append(args, "-database.url", d.DSN, "-slot.name", d.slot),
			Env:  []string{`OUTBOX_RELAY_PUBLICATION_NAME="events"`, `OUTBOX_PRUNER_PUBLICATION_NAME="events"`},
		})
	}
	d.stop(t, launch(old.relay, "-bootstrap.servers", d.bootstrap).Streaming(t))
	d.writeEvents(t)
	launch(next.relay, "-bootstrap.servers", d.bootstrap, "-setup").MustEnd(t, 0)
	launch(next.relay, "-bootstrap.servers", d.bootstrap).Streaming(t)
	launch(next.pruner, "-once").MustEnd(t, 0)
	d.requireDeliveredOnce(t)
}
