package deploy_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// prunerPackage is the other program.
const prunerPackage = "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner"

// relay is one that runs, with its servers.
type relay struct {
	*procs.Proc
	addr      string // of its endpoint
	slot      string
	db        *pgtest.DB
	bootstrap string
}

// freeAddress is one for a program that must know its port beforehand.
func freeAddress(t testing.TB) string {
	t.Helper()
	ports, err := freeport.Pick(1)
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort("127.0.0.1", fmt.Sprint(ports[0]))
}

// relayOptions are what every relay here needs; bootstrap and the database differ.
func relayOptions(db *pgtest.DB, bootstrap, slot, listen string) []string {
	return []string{
		"-database.url=" + db.DSN, "-slot.name=" + slot, "-publication.name=" + slot, "-bootstrap.servers=" + bootstrap,
		"-topic.creation.enable", "-web.listen-address=" + listen, "-log.format=json",
	}
}

// startRelay starts one with an outbox, and waits until it is ready.
func startRelay(t testing.TB, slot string, env ...string) *relay {
	t.Helper()
	r := &relay{db: pgtest.NewDB(t), addr: freeAddress(t), slot: slot}
	r.db.Exec(t, schema.DDL)
	r.bootstrap, _ = kafkatest.NewFake(t, 1, nil)
	proctest.SetUp(t, relayOptions(r.db, r.bootstrap, slot, r.addr)...)
	r.Proc = proctest.Start(t, relayOptions(r.db, r.bootstrap, slot, r.addr), env)
	r.await(t, "/readyz")
	return r
}

// startPruner starts a pruner of the relay's outbox and returns its address. It has something to delete.
func startPruner(t testing.TB, r *relay) string {
	t.Helper()
	addr := freeAddress(t)
	proctest.StartProgram(t, procs.Config{Path: proctest.Build(t, prunerPackage), Args: []string{
		"-database.url=" + r.db.DSN, "-slot.name=" + r.slot, "-publication.name=" + r.slot, "-retention=0s", "-interval=1s", "-web.listen-address=" + addr,
	}})
	if _, err := procs.WaitStatus(wait.Context(t, time.Minute), addr, "/readyz", 200); err != nil {
		t.Fatal(err)
	}
	r.publish(t)
	return addr
}

// await waits until the endpoint answers 200.
func (r *relay) await(t testing.TB, path string) {
	t.Helper()
	if _, err := procs.WaitStatus(wait.Context(t, time.Minute), r.addr, path, 200); err != nil {
		t.Fatal(err)
	}
}

// publish commits an event and waits until it is acknowledged.
func (r *relay) publish(t testing.TB) {
	t.Helper()
	r.db.Exec(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES (gen_random_uuid(), 'order', '1', 'Placed', '{}')`)
	r.awaitSeries(t, "outbox_relay_events_total")
}

// awaitSeries waits until a scrape has a series, and returns the scrape.
func (r *relay) awaitSeries(t testing.TB, name string) (scrape []byte) {
	t.Helper()
	wait.Until(t, time.Minute, "the series "+name, func(ctx context.Context) (err error) {
		if _, scrape, err = procs.Get(ctx, r.addr, "/metrics"); err == nil && !bytes.Contains(scrape, []byte("\n"+name)) {
			err = errors.New("it is not there")
		}
		return err
	})
	return scrape
}
