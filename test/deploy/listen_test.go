package deploy_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// The module in lint checks the image's default.
func TestProgramsListenOnLoopbackByDefault(t *testing.T) {
	t.Parallel()
	for program, address := range map[string]string{procs.RelayPackage: "127.0.0.1:9290", prunerPackage: "127.0.0.1:9291"} {
		if help := succeed(t, proctest.Build(t, program), "-help", "all"); !strings.Contains(help, "-web.listen-address host:port (default "+address+")") {
			t.Errorf("the default of %s is not %s", program, address)
		}
	}
}

func TestChartListensOnAllInterfacesUnlessTheValuesSayOtherwise(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{`{}`: ":9290", `relay: {web.listen-address: "127.0.0.1:8083"}`: "127.0.0.1:8083"} {
		if options := chartOptions(t, values); strings.Count(options, "listen-address") != 1 || !strings.Contains(options, "web.listen-address="+want) {
			t.Errorf("%s gives:\n%s", values, options)
		}
	}
}
