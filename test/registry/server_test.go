package registry_test

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/maven"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

//go:embed pom.xml
var pom []byte

// confluent is where Apicurio's registry speaks as Confluent's.
const confluent = "/apis/ccompat/v6"

// fetch returns the registry's program. The first call on a machine downloads it (101 MB).
func fetch(ctx context.Context) (string, error) {
	sum := sha256.Sum256(pom) // a changed pom is another entry
	dir, err := cachedir.Entry(ctx, "apicurio-"+hex.EncodeToString(sum[:4]), func(ctx context.Context, dir string) error {
		if err := maven.CopyDependencies(ctx, pom, dir); err != nil {
			return err
		}
		archives, err := filepath.Glob(filepath.Join(dir, "*.tar.gz"))
		if err != nil || len(archives) != 1 {
			return fmt.Errorf("%d archives came, %w", len(archives), err)
		}
		if out, err := exec.CommandContext(ctx, "tar", "-xzf", archives[0], "-C", dir).CombinedOutput(); err != nil {
			return fmt.Errorf("unpack %s: %w\n%s", archives[0], err, out)
		}
		return nil
	})
	if err != nil {
		return "", fmt.Errorf("fetch Apicurio's registry: %w", err)
	}
	programs, err := filepath.Glob(filepath.Join(dir, "*-runner.jar"))
	if err != nil || len(programs) != 1 {
		return "", fmt.Errorf("%s holds %d programs, %w", dir, len(programs), err)
	}
	return programs[0], nil
}

// startRegistry returns the address of a real registry that holds all in memory, and refuses what is not BACKWARD compatible.
func startRegistry(t *testing.T) (addr string) {
	t.Helper()
	program, err := fetch(wait.Context(t, 10*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	java, err := exec.LookPath("java")
	if err != nil {
		t.Fatal(err)
	}
	ports, err := freeport.Pick(1)
	if err != nil {
		t.Fatal(err)
	}
	addr = fmt.Sprintf("127.0.0.1:%d", ports[0])
	proctest.StartProgram(t, procs.Config{Path: java, Args: []string{
		"-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dquarkus.http.host=127.0.0.1", fmt.Sprintf("-Dquarkus.http.port=%d", ports[0]), "-jar", program,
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
