package partitions_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// variant is how the relays of a trial run.
type variant struct {
	polling      bool
	transactions bool
}

var (
	streaming    = variant{}
	streamingTxn = variant{transactions: true}
	polling      = variant{polling: true}
	pollingTxn   = variant{polling: true, transactions: true}

	allVariants = []variant{streaming, streamingTxn, polling, pollingTxn}
	bothModes   = []variant{streaming, polling}
)

func (v variant) mode() string {
	if v.polling {
		return "polling"
	}
	return "replication"
}

func (v variant) String() string {
	if v.transactions {
		return v.mode() + "+txn"
	}
	return v.mode()
}

// forEach runs a test in parallel, with a new trial for each variant.
func forEach(t *testing.T, variants []variant, test func(*trial)) {
	t.Parallel()
	for _, v := range variants {
		t.Run(v.String(), func(t *testing.T) { test(newTrial(t, v, deployment.Config{})) })
	}
}

// forEachDirection drops both directions for every variant. Each single direction meets both modes, once with
// transactions and once without.
func forEachDirection(t *testing.T, test func(*trial, direction)) {
	t.Parallel()
	for d, variants := range map[direction][]variant{both: allVariants, outbound: {streaming, pollingTxn}, inbound: {streamingTxn, polling}} {
		for _, v := range variants {
			t.Run(fmt.Sprint(v, ",", d), func(t *testing.T) { test(newTrial(t, v, deployment.Config{}), d) })
		}
	}
}

// trial is the recommended installation with default timeouts, and a firewall of its own.
type trial struct {
	*deployment.Deployment
	variant

	t           *testing.T
	lab         *lab
	table       string    // of the firewall
	sidecars    bool      // each relay reaches PostgreSQL through a proxy on its own host
	cutAt       time.Time // zero before the fault
	writers     *load.Load
	stopWriting func()
}

// newTrial makes the test parallel, and starts no program. It sets config's Server and Kafka.
func newTrial(t *testing.T, v variant, config deployment.Config) *trial {
	t.Helper()
	if os.Getenv(envEnable) == "" {
		t.Skip("runs only with make partitions")
	}
	t.Parallel()
	for _, tool := range []string{"ip", "nft", "nsenter", "ss"} {
		need.Tool(t, tool)
	}
	tr := &trial{variant: v, t: t, lab: sharedLab.Get(t)}
	tr.createFirewall()
	config.Kafka = tr.lab.kafka
	config.Options = append(config.Options, "mode="+v.mode())
	var access string
	for _, database := range []string{"all", "replication"} {
		access += fmt.Sprintf("host %[1]s all 127.0.0.1/32 trust\nhost %[1]s all %[2]s trust\n", database, subnet)
	}
	config.Server = pgserver.Config{
		Settings: map[string]string{"listen_addresses": "127.0.0.1," + string(postgres), "shared_buffers": "16MB"},
		Files:    map[string][]byte{"pg_hba.conf": []byte(access)},
	}
	tr.Deployment = deployment.Recommended(t, config)
	return tr
}

func (tr *trial) must(err error) {
	tr.t.Helper()
	if err != nil {
		tr.t.Fatal(err)
	}
}

// databaseURL is how a host reaches PostgreSQL.
func (tr *trial) databaseURL(role string) string {
	return fmt.Sprintf("postgres://%s@%s:%d/postgres?sslmode=disable", role, postgres, tr.Server.Port())
}

// program is a relay or a pruner on a host of its own.
type program struct {
	*proctest.Relay
	host *host
}

func (tr *trial) launch(h *host, pkg string, args ...string) *program {
	tr.t.Helper()
	const port = ":8080"
	command := []string{proctest.Build(tr.t, pkg), "-config", "outbox.conf",
		"-database.url", tr.databaseURL("outbox_relay"), "-web.listen-address", string(h.addr) + port}
	proc := proctest.StartProgram(tr.t, procs.Config{Path: "nsenter", Args: h.enter(append(command, args...)...), Dir: tr.Dir})
	return &program{Relay: &proctest.Relay{Proc: proc, Addr: string(h.addr) + port}, host: h}
}

// startRelay waits for nothing.
func (tr *trial) startRelay(args ...string) *program {
	tr.t.Helper()
	const defaultLease = "10s" // package deployment shortens it
	args = append([]string{"-bootstrap.servers", strings.Join(tr.lab.endpoints(), ","), "-lease.duration", defaultLease}, args...)
	if tr.transactions {
		args = append(args, "-transactional.id", tr.AggregateType("relay"))
	}
	h := tr.newHost()
	if tr.sidecars {
		args = append(args, "-database.url", tr.startSidecar(h))
	}
	return tr.launch(h, procs.RelayPackage, args...)
}

// startPruner waits for nothing.
func (tr *trial) startPruner(h *host, args ...string) *program {
	tr.t.Helper()
	return tr.launch(h, procs.PrunerPackage, args...)
}

// startLeader starts the first relay and the writers, and waits until events flow.
func (tr *trial) startLeader(args ...string) *program {
	tr.t.Helper()
	leader := tr.startRelay(args...)
	if !tr.polling { // a first start polls until it has its slot
		_, err := leader.WaitLog(tr.Context(), 0, proctest.StreamsFromSlot)
		tr.must(err)
	}
	tr.awaitStatus(leader, "/readyz", http.StatusOK)
	tr.startWriting()
	tr.AwaitDelivery()
	return leader
}

// startStandby waits until a further relay could take over.
func (tr *trial) startStandby() *program {
	tr.t.Helper()
	standby := tr.startRelay()
	tr.awaitStandby(standby)
	tr.awaitStatus(standby, "/availablez", http.StatusOK)
	return standby
}

// startWriting is lighter than Deployment.StartWriting, because many trials run at once.
func (tr *trial) startWriting() {
	tr.t.Helper()
	tr.writers = load.New(load.Config{
		DSN:            tr.AdminURL(),
		AggregateTypes: []string{tr.AggregateType("public")},
		Writers:        2,
		MaxRows:        2,
		Keys:           8,
		RowsPerSecond:  8,
		RollbackShare:  0.05,
	})
	ctx, cancel := context.WithCancel(tr.t.Context())
	result := make(chan error, 1)
	go func() { result <- tr.writers.Run(ctx) }()
	tr.stopWriting = sync.OnceFunc(func() {
		cancel()
		if err := <-result; err != nil {
			tr.t.Errorf("the application failed: %v", err)
		}
	})
	tr.t.Cleanup(func() {
		tr.heal() // a writer may be blocked by the fault
		tr.stopWriting()
	})
	tr.awaitWrites()
}
