// Package partitions_test drops packets between the relays, the pruner, PostgreSQL and Kafka, which a proxy cannot
// imitate: it acknowledges bytes, and answers keepalives. The suite needs root and takes minutes, so only
// make partitions runs it.
//
// The test program moves into a network namespace of its own, where it runs the servers. Each relay and pruner has
// another, and the bridge with its firewall a third. None has a default route, so no packet can leave them.
package partitions_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	envEnable   = "OUTBOX_TEST_PARTITIONS"
	envIsolated = "OUTBOX_TEST_PARTITIONS_OUTER_NAMESPACE" // set by isolate
)

var brokerCount = flag.Int("brokers", 3, "number of Kafka brokers: 3, or 1 for a quicker run")

func TestMain(m *testing.M) {
	flag.Parse()
	if *sidecarTarget != "" {
		os.Exit(runSidecar(*sidecarTarget))
	}
	if os.Getenv(envEnable) != "" {
		if err := isolate(); errors.Is(err, errUnsupported) {
			fmt.Println("skipping all partition tests:", err)
			os.Exit(0)
		} else if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	os.Exit(proctest.WithShared(sharedLab.StopAfter(m)).Run())
}

var errUnsupported = errors.New("they need Linux, and root with the privilege to create network namespaces")

// isolate restarts the program in a new network namespace. It returns nil only in that process.
func isolate() error {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		return fmt.Errorf("%w; run: sudo --preserve-env=PATH make partitions", errUnsupported)
	}
	namespace, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		return err
	}
	if outer := os.Getenv(envIsolated); outer != "" && outer != namespace {
		return nil
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return err
	}
	if out, err := exec.Command(unshare, "--net", "true").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", errUnsupported, out)
	}
	if err := download(context.Background()); err != nil {
		return err
	}
	if err := os.Setenv(envIsolated, namespace); err != nil {
		return err
	}
	return syscall.Exec(unshare, append([]string{"unshare", "--net"}, os.Args...), os.Environ())
}

// download fills the caches while there is still a network.
func download(ctx context.Context) error {
	_, kafkaErr := kafkaserver.Fetch(ctx)
	_, postgresErr := pgserver.FindMajor(ctx, 0)
	modulesErr := exec.CommandContext(ctx, "go", "list", "-deps", procs.RelayPackage, procs.PrunerPackage).Run()
	return errors.Join(kafkaErr, postgresErr, modulesErr)
}
