package e2e_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// TestLogOfTheFirstHour follows a new installation through a mistyped table, its first start and two unsendable events.
func TestLogOfTheFirstHour(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	for _, mode := range []string{"replication", "polling"} {
		d.Relay("-table.include.list=outbox", "-mode", mode).MustEnd(t, 2, "write public.outbox")
	}

	relay := d.Relay().Listening(t)
	relay.Await(t, relay.Await(t, 0, "mode changed").N, "streaming")
	explanation, polling := strings.Index(relay.Stderr(), "first start: the relay polls"), strings.Index(relay.Stderr(), `"mode":"polling"`)
	if explanation < 0 || explanation > polling || strings.Contains(relay.Stderr(), "for the mode switch") {
		t.Errorf("the first start is not explained:\n%s", relay.Stderr())
	}
	if report := d.MustShell("outbox-relay -config outbox.conf -check"); strings.Contains(report, "dropped and recreated") {
		t.Errorf("-check doubts a new publication:\n%s", report)
	}
	relay.Stop(t)

	for round, mode := range []string{"replication", "polling"} {
		id := func(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-0000000000%d%d", round, n) }
		d.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES ($1, 'no topic', 'k', 'T', '{}'), ($2, 'no topic', 'k', 'T', '{}')`, id(1), id(2))
		relay = d.Relay("-mode", mode, "-skip.id", id(1)+","+id(2)+","+id(3)).Listening(t)
		warning := relay.Await(t, 0, "some ids in skip.id have matched no event so far")
		if log := relay.Stderr(); !strings.Contains(warning.Text, `["`+id(3)+`"]`) || strings.Count(log, "event skipped;") != 2 || strings.Contains(log, "nothing was skipped") {
			t.Errorf("%s: want two skipped events, and one warning about the third id:\n%s", mode, log)
		}
		if mode == "polling" {
			relay.Await(t, 0, "mode changed")
		}
		relay.Stop(t)
	}

	const last = "00000000-0000-4000-8000-000000000099"
	d.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES ($1, 'no topic', 'k', 'T', '{}')`, last)
	relay = d.Relay("-skip.id", last).Listening(t)
	relay.Await(t, 0, "event skipped; remove skip.lsn and skip.id from the configuration")
	relay.Await(t, relay.Await(t, 0, "mode changed").N, "streaming")
	relay.Stop(t)
	if log := relay.Stderr(); strings.Contains(log, "matched no event") || strings.Contains(log, "first start") {
		t.Errorf("a correct skip warns, or a mode switch counts as a first start:\n%s", log)
	}
}
