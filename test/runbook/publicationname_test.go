package runbook_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// Unlike other names, that of a publication keeps its quotes and comment, because existing slots can depend on them.
func TestEveryCommandWarnsAboutADecoratedPublicationName(t *testing.T) {
	t.Parallel()
	const warning = "count as part of the name"
	for name, suspicious := range map[string]bool{`"shop"`: true, `shop # note`: true, `shop#2`: false} {
		d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"publication.name=" + name}})
		relay := d.Relay().Streaming(t)
		for command, output := range map[string]string{
			"-setup":     d.SetUp(),
			"-check":     d.MustShell("outbox-relay -config outbox.conf -check"),
			"the pruner": d.MustShell("outbox-pruner -config outbox.conf -once"),
			"the relay":  relay.Tail(100),
		} {
			if strings.Contains(output, warning) != suspicious {
				t.Errorf("publication.name=%s: %s printed\n%s", name, command, output)
			}
		}
		relay.Stop(t)
	}
}
