package registry_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/test/harness/apicurio"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// confluent is where Apicurio's registry speaks as Confluent's.
var confluent = apicurio.Selected().ConfluentPath

// startRegistry returns the address of a real registry that holds all in memory, and refuses what is not BACKWARD compatible.
func startRegistry(t *testing.T) (addr string) {
	t.Helper()
	need.Tool(t, "java") // for Maven
	java, err := apicurio.FindJava(t.Context())
	need.Installed(t, err)
	if err != nil {
		t.Fatal(err)
	}
	program, err := apicurio.Fetch(t.Context())
	need.Installed(t, err)
	if err != nil {
		t.Fatal(err)
	}
	ports, err := freeport.Pick(2)
	if err != nil {
		t.Fatal(err)
	}
	addr = fmt.Sprintf("127.0.0.1:%d", ports[0])
	proctest.StartProgram(t, procs.Config{Path: java, Args: []string{
		"-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dquarkus.http.host=127.0.0.1", fmt.Sprintf("-Dquarkus.http.port=%d", ports[0]),
		"-Dquarkus.management.host=127.0.0.1", fmt.Sprintf("-Dquarkus.management.port=%d", ports[1]), "-jar", program,
	}})
	client := registryClient(t, addr)
	wait.Until(t, 3*time.Minute, "the registry answers", func(ctx context.Context) error {
		return client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatBackward})[0].Err
	})
	return addr
}

func registryClient(t *testing.T, addr string) *sr.Client {
	t.Helper()
	client, err := sr.NewClient(sr.URLs("http://" + addr + confluent))
	if err != nil {
		t.Fatal(err)
	}
	return client
}
