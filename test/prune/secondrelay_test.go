package prune_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestSecondRelayLosesNothingWhileItIsDown(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.setUp()
	if err := procs.SetUpPolling(r.ctx(), proctest.Build(t, procs.RelayPackage), r.db.DSN, "analytics"); err != nil {
		t.Fatal(err)
	}
	r.relay("-mode", "polling")
	second := r.relay("-mode", "polling", "-slot.name", "analytics")
	r.exec(insert)
	r.pruneTo(0)
	second.Stop(t)
	r.exec(insert)
	if code, rows := r.once("-confirm.timeout", "5s"), r.count(`SELECT count(*) FROM outbox`); code != 1 || rows != 500 {
		t.Errorf("exit code %d and %d rows, want 1 and 500", code, rows)
	}
	r.relay("-mode", "polling", "-slot.name", "analytics")
	r.pruneTo(0)
	if got := r.published(); got < 2000 {
		t.Errorf("Kafka has %d records, want 1000 from each relay", got)
	}
}
