package healthy_test

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// rig is a deployment and its current relay.
type rig struct {
	*deployment.Deployment
	t     *testing.T
	relay *proctest.Relay
	polls bool
}

// wellConfigured adds the server setting that the manual asks for.
func wellConfigured(config deployment.Config) deployment.Config {
	config.Server = pgserver.Config{Settings: map[string]string{"max_slot_wal_keep_size": "50GB"}}
	return config
}

func setUp(t *testing.T, config deployment.Config) *rig {
	t.Helper()
	return &rig{Deployment: deployment.Recommended(t, wellConfigured(config)), t: t, polls: slices.Contains(config.Options, "mode=polling")}
}

// start starts a relay, and waits until it delivers in its final mode.
func (r *rig) start(args ...string) {
	r.t.Helper()
	r.relay = r.Relay(args...).Streaming(r.t)
	if !r.polls {
		r.relay.AwaitSlot(r.t)
	}
	r.relay.AwaitReady(r.t)
}

func (r *rig) stop() {
	r.t.Helper()
	r.relay.Stop(r.t)
	r.Await(`SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE active)`)
}

// selectEvents replaces the option table.include.list in the configuration files.
func (r *rig) selectEvents(option string) {
	r.t.Helper()
	r.MustShell(`sed -i 's/^table.include.list=.*/` + option + `/' outbox*.conf`)
}

// deliverSome lets the writers commit events, stops them, and requires that all arrive.
func (r *rig) deliverSome() {
	r.t.Helper()
	r.StartWriting()
	r.RequireDelivered()
}

// pruneTo runs the pruner until the outbox has at most a number of rows.
func (r *rig) pruneTo(rows int) {
	r.t.Helper()
	pruner := r.Pruner("-interval", "1s")
	r.Await(`SELECT count(*) <= $1 FROM outbox`, rows)
	if code, err := pruner.Stop(r.Context()); code != 0 || err != nil {
		r.t.Fatalf("the pruner exited with %d: %v", code, err)
	}
	r.awaitDeletions()
}

// awaitDeletions waits for PostgreSQL's statistics, which lag behind.
func (r *rig) awaitDeletions() {
	r.t.Helper()
	r.Await(`SELECT pg_stat_get_tuples_deleted('outbox'::regclass) >= 10`)
}

// topicDeletion keeps a deployment from deleting its topics while another one runs -check, which examines
// them too and would wait a minute for their settings.
var topicDeletion sync.RWMutex

// requireCheck requires that -check warns about exactly these risks.
func (r *rig) requireCheck(risks []risk) {
	r.t.Helper()
	topicDeletion.RLock()
	defer topicDeletion.RUnlock()
	command := r.Relay("-check", "-check.format", "json")
	command.MustEnd(r.t, 0)
	var report struct {
		Checks []struct{ Check, Level, Message string }
	}
	if err := json.Unmarshal([]byte(command.Stdout()), &report); err != nil {
		r.t.Fatal(err)
	}
	reported := map[risk]bool{}
	for _, finding := range report.Checks {
		// The other deployments share the broker, and have their own check.
		isNeighbors := strings.HasPrefix(finding.Check, "kafka.topic ") && !strings.HasPrefix(finding.Check, "kafka.topic "+r.Topic(""))
		if finding.Level == "ok" || isNeighbors {
			continue
		}
		at := slices.IndexFunc(risks, func(known risk) bool { return known.message.MatchString(finding.Message) })
		if at < 0 {
			r.t.Errorf("false alarm from -check: %+v", finding)
			continue
		}
		reported[risks[at]] = true
	}
	for _, known := range risks {
		if !reported[known] {
			r.t.Errorf("-check does not warn, although %s:\n%s", known.reason, command.Stdout())
		}
	}
}

func (r *rig) requireQuietLog() {
	r.t.Helper()
	for line := range strings.Lines(r.relay.Stderr()) {
		if level, _ := procs.LineField(line, "level"); level != "info" && level != "debug" {
			r.t.Errorf("false alarm in the log: %s", line)
		}
	}
}
