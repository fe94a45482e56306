package runbook_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const (
	// remainsSQL lists what the removal script is to remove.
	remainsSQL = `SELECT concat_ws(' ', (SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots),
		(SELECT 'publication' FROM pg_publication), (SELECT 'role' FROM pg_roles WHERE rolname = 'outbox_relay'),
		(SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_tables WHERE tablename ~ '^outbox_(relay|pruner)'),
		nullif(obj_description('outbox'::regclass, 'pg_class'), ''))`
	noRelaySessionsSQL = `SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE usename = 'outbox_relay')`
)

// removalScript returns the script of "Removing the relay" for a slot.name.
func removalScript(t *testing.T, slot string) string {
	t.Helper()
	sections := readPage(t, "../../docs/recipes.md")
	blocks := sections[slices.IndexFunc(sections, func(s *section) bool { return s.heading == "Removing the relay" })].blocks
	script := blocks[slices.IndexFunc(blocks, func(b block) bool { return strings.HasPrefix(b.text, "psql ") })].text
	return strings.Replace(script, "-v slot=outbox_relay", "-v slot="+slot, 1)
}

func requireRemovalStops(t *testing.T, d *deployment.Deployment, slot, reason string) {
	t.Helper()
	before := deployment.Query[string](d, remainsSQL)
	output, code := d.Shell(removalScript(t, slot))
	if after := deployment.Query[string](d, remainsSQL); code == 0 || after != before {
		t.Fatalf("exit code %d, and %q became %q\n%s", code, before, after, output)
	}
	requireWords(t, output, reason)
}

func TestRemovalOfRelayWithAnotherName(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("long_", 12)
	for name, c := range map[string]struct {
		slot, mode string
		leftovers  []string // further slots of the relay
	}{
		"streaming":           {"shop_relay", "replication", []string{start.MarkerName("shop_relay"), "shop_relay_0_of_2"}},
		"polling":             {"shop_relay", "polling", []string{"shop_relay"}},
		"name of full length": {long, "replication", []string{start.MarkerName(long)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"slot.name=" + c.slot, "mode=" + c.mode}})
			relay := d.Relay().Streaming(t)
			d.Await(`SELECT bool_and(mode = $1 AND owner IS NOT NULL) FROM outbox_relay`, c.mode)
			requireRemovalStops(t, d, c.slot, "still running")
			requireRemovalStops(t, d, "outbox_relay", "still running")
			relay.Stop(t)
			d.Await(noRelaySessionsSQL)
			for _, slot := range append(c.leftovers, "unrelated") {
				d.Exec(`SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, slot)
			}
			requireRemovalStops(t, d, "outbox_relay", "another slot.name")
			requireRemovalStops(t, d, "unrelated", "another slot.name")

			d.MustShell(removalScript(t, c.slot))
			if left := deployment.Query[string](d, remainsSQL); left != "unrelated" {
				t.Errorf("%q remains, want only the unrelated slot", left)
			}
		})
	}
}
