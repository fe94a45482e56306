package partitions_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// A sidecar keeps acknowledging the leader's status updates after the host has lost PostgreSQL. A leader
// with a full queue reads no messages either, so nothing on its connection shows that a standby has taken over.
func TestLeaderBehindASidecarSendsNothingLater(t *testing.T) {
	forEach(t, []variant{streaming, streamingTxn, polling}, func(tr *trial) {
		tr.sidecars = true
		leader := tr.startLeader("-max.queue.size", "8")
		tr.startStandby()
		tr.cut(leader.host, both, tr.lab.brokers...)
		tr.awaitWrites()
		tr.cut(leader.host, both, postgres)
		tr.awaitWrites()
		tr.stopWriting()
		tr.AwaitDelivery()

		tr.healExcept(leader.host, postgres)
		tr.awaitKernelSilent(leader.host)
		tr.eventually("the former leader has no problem with Kafka", func(ctx context.Context) error {
			_, reasons, err := procs.Get(ctx, leader.Addr, "/readyz")
			if strings.Contains(string(reasons), "broker") {
				return errors.New(string(reasons))
			}
			return err
		})
		const timeToSend = 3 * time.Second
		tr.throughout(0, time.Since(tr.cutAt)+timeToSend, notReady(leader))()
		tr.finish(leader)
	})
}

var sidecarTarget = flag.String("sidecar", "", "run no tests, but a proxy on the loopback interface that leads to this address")

// runSidecar prints the proxy's address, and serves until the process is stopped.
func runSidecar(target string) (exitCode int) {
	stopped, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	proxy, err := faultproxy.Listen(target)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	fmt.Println(proxy.Addr())
	<-stopped.Done()
	return 0
}

// startSidecar runs the test program as a proxy on a host, and returns the relay's URL through it.
func (tr *trial) startSidecar(h *host) (url string) {
	tr.t.Helper()
	self, err := os.Executable()
	tr.must(err)
	server := fmt.Sprintf("%s:%d", postgres, tr.Server.Port())
	sidecar := proctest.StartProgram(tr.t, procs.Config{Path: "nsenter", Args: h.enter(self, "-sidecar", server)})
	_, err = sidecar.WaitLog(tr.Context(), 0, procs.Contains("127.0.0.1:"))
	tr.must(err)
	return strings.Replace(tr.databaseURL("outbox_relay"), server, strings.TrimSpace(sidecar.Stdout()), 1)
}
