package prune_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const insert = `INSERT INTO outbox (aggregateid) SELECT i::text FROM generate_series(1, 500) i`

// TestBesideTheRelay goes through a day of both programs: rows go when the brokers have them, stay while the relay is
// down, go after its restart, and stay for good when the slot was made anew under the pruner's feet.
func TestBesideTheRelay(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	relay := r.relay()
	if code := r.once(); code != 0 {
		t.Fatalf("the first pass ended with %d", code)
	}
	r.exec(insert)
	if code := r.once(); code != 0 || r.count(`SELECT count(*) FROM outbox`) != 0 || r.published() != 500 {
		t.Fatalf("pass ended with %d, %d rows are left, the broker has %d of 500", code, r.count(`SELECT count(*) FROM outbox`), r.published())
	}

	relay.Stop(t)
	r.exec(insert)
	if code := r.once("-confirm.timeout", "200ms"); code != 1 || r.count(`SELECT count(*) FROM outbox`) != 500 {
		t.Fatalf("without the relay: pass ended with %d, %d rows are left of 500", code, r.count(`SELECT count(*) FROM outbox`))
	}
	if r.db.Server.Major() < 15 {
		return // without stamps a restart of the relay may cost the proof of what was committed before
	}
	relay = r.relay()
	if code := r.once(); code != 0 || r.count(`SELECT count(*) FROM outbox`) != 0 || r.published() != 1000 {
		t.Fatalf("after the restart: pass ended with %d, %d rows are left, the broker has %d of 1000", code, r.count(`SELECT count(*) FROM outbox`), r.published())
	}

	relay.Stop(t)
	r.exec(`SELECT pg_drop_replication_slot('outbox_relay')`)
	r.exec(insert)
	if code := r.once(); code != 3 || r.count(`SELECT count(*) FROM outbox`) != 500 {
		t.Fatalf("without the slot: pass ended with %d, %d rows are left of 500", code, r.count(`SELECT count(*) FROM outbox`))
	}
	r.relay()
	r.exec(insert)
	for range 2 {
		if code := r.once(); code != 0 {
			t.Fatalf("with a new slot: pass ended with %d", code)
		}
	}
	if rows, published := r.count(`SELECT count(*) FROM outbox`), r.published(); rows < 500 || published != 1500 {
		t.Errorf("%d rows are left, of 500 that no slot carried; the broker has %d of 1500", rows, published)
	}
}

func TestDaemon(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.relay()
	p := r.pruner("-interval", "1s")
	line, err := p.WaitLog(r.ctx(), 0, procs.Field("message", "outbox-pruner started"))
	if err != nil {
		t.Fatal(err)
	}
	addr, _ := procs.LineField(line.Text, "listen")
	if _, err := procs.WaitStatus(r.ctx(), addr, "/readyz", 200); err != nil {
		t.Fatal(err)
	}
	r.exec(insert)
	if _, err := p.WaitLog(r.ctx(), 0, procs.All(procs.Field("message", "pruned"), procs.Field("deleted", "500"))); err != nil {
		t.Fatal(err)
	}
	_, metrics, err := procs.Get(r.ctx(), addr, "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`outbox_pruner_rows_deleted_total{table="public.outbox"} 500`, "outbox_pruner_last_success_timestamp_seconds", "outbox_pruner_build_info"} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("/metrics lacks %s", want)
		}
	}
	if _, status, err := procs.Get(r.ctx(), addr, "/status"); err != nil || !strings.Contains(string(status), `"ready": true`) {
		t.Errorf("/status: %v, %s", err, status)
	}
	r.exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'outbox-pruner%'`)
	mark := p.Mark()
	r.exec(insert)
	if _, err := p.WaitLog(r.ctx(), mark, procs.All(procs.Field("message", "pruned"), procs.Field("deleted", "500"))); err != nil {
		t.Fatalf("after its connection was ended: %v", err)
	}
	if err := p.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code, err := p.Wait(r.ctx()); code != 0 || err != nil {
		t.Errorf("after SIGTERM: exit code %d, %v", code, err)
	}
}

// TestBesideAPollingRelay has no slot. What the pruner may not do at first it says, and how to let it.
func TestBesideAPollingRelay(t *testing.T) {
	t.Parallel()
	r, path := newRig(t), proctest.Build(t, procs.RelayPackage)
	if err := procs.SetUpPolling(r.ctx(), path, r.db.DSN, "outbox_relay"); err != nil {
		t.Fatal(err)
	}
	relay := r.relay("-mode", "polling")
	if code := r.once(); code != 2 {
		t.Fatalf("without the right to see the progress the pass ended with %d", code)
	}
	r.exec(`GRANT SELECT ON outbox_relay TO outbox_pruner`)
	if code := r.once(); code != 2 {
		t.Fatalf("without the right to see the positions the pass ended with %d", code)
	}
	r.exec(`GRANT SELECT ON outbox_position_seq TO outbox_pruner`)
	if code := r.once(); code != 0 {
		t.Fatalf("the first pass ended with %d", code)
	}
	r.exec(insert)
	if code := r.once(); code != 0 || r.count(`SELECT count(*) FROM outbox`) != 0 || r.published() != 500 {
		t.Fatalf("pass ended with %d, %d rows are left, the broker has %d of 500", code, r.count(`SELECT count(*) FROM outbox`), r.published())
	}
	relay.Stop(t)
	r.exec(insert)
	if code := r.once("-confirm.timeout", "200ms"); code != 1 || r.count(`SELECT count(*) FROM outbox`) != 500 {
		t.Fatalf("without the relay: pass ended with %d, %d rows are left of 500", code, r.count(`SELECT count(*) FROM outbox`))
	}
}
