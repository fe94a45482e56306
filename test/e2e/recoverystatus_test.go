package e2e_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestRecoveryIsReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true, bare: true})
	r.launch(t, "-slot.recover").MustEnd(t, 2, "-setup")
	r.launch(t, "-slot.recover", "-snapshot.mode=when_needed").MustEnd(t, 2, "slot.recover", "when_needed")
	r.launch(t, "-slot.recover", "-message.prefix.include.list=outbox").MustEnd(t, 2, "slot.recover", "messages")
	if err := procs.SetUpPolling(t.Context(), proctest.Build(t, procs.RelayPackage), r.db.DSN, r.slot, replicationMode, "-slot.recover"); err != nil {
		t.Fatal(err)
	}
	p := r.stream(t, "-slot.recover")
	rows := r.insert(t, "a", "b")
	awaitBody(t, p, "/metrics", `(?s)outbox_relay_checkpoint_age_seconds\{.*outbox_relay_slot_recoverable\{[^}]*\} 1\n`)
	p.Stop(t)
	r.dropIdleSlot(t)
	rows = append(rows, r.insert(t, "a", "b")...)

	p = r.stream(t, "-slot.recover")
	p.Await(t, 0, "slot recovery complete")
	awaitBody(t, p, "/metrics", `(?s)outbox_relay_last_recovery_timestamp_seconds\{.*outbox_relay_slot_recoveries_total\{cause="slot_missing"[^}]*\} 1\n`)
	awaitBody(t, p, "/status", `"active":\s*false,\s*"last_cause":\s*"slot_missing"`)
	nothingLost(t, r.finish(t, p, append(rows, r.insert(t, "a")...)))
}
