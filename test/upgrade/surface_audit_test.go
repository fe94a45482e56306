package upgrade_test

import (
	"encoding/json"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

func TestReleasedAuditFields(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.setUpStreaming(t, current(t))
	d.relay(t, current(t)).Streaming(t)
	d.writeEvents(t)
	d.requireDelivered(t)
	fields := func(version programs) (paths []string) {
		for _, condition := range []string{"true", "id = (SELECT id FROM outbox ORDER BY id LIMIT 1)"} {
			audit := d.relay(t, version, "-verify", condition, "-verify.format=json")
			audit.MustEnd(t, 0)
			var report any // any shape, since the test lists the fields
			if err := json.Unmarshal([]byte(audit.Stdout()), &report); err != nil {
				t.Fatal(err)
			}
			paths = append(paths, jsonPaths("report", report)...)
		}
		return paths
	}
	checkSurface(t, "audit",
		func(version release.Version) []string { return fields(released(t, version)) },
		func([]string) []string { return fields(current(t)) })
}
