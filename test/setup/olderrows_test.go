package setup_test

import (
	"regexp"
	"strings"
	"testing"
)

// Rows that predate the setup all have position 0, and an UPDATE changes their storage order.
func TestResendOfOlderRowsAdvisesAnOrder(t *testing.T) {
	t.Parallel()
	r := newRig(t, defaultOutbox)
	command := r.command + " -mode polling"
	r.insert("outbox", 1, 6)
	r.exec(`UPDATE outbox SET payload = payload WHERE payload::int <= 2`)
	r.mustShell(command + " -print-ddl" + toPSQL)
	if preview := r.mustShell(command + " -resend true || true"); !strings.Contains(preview, "-snapshot.order.by") {
		t.Fatalf("the preview has no hint about the order:\n%s", preview)
	}
	r.mustShell(command + " -resend true -snapshot.order.by payload -resend.confirm")
	r.awaitEvents(1, 6)
}

func TestAdviceAfterASnapshotIsToVerify(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), debeziumOutbox, "snapshot.mode=initial")
	d.write("outbox", 1, 1)
	d.setUp("", 0)
	d.start(d.command).Stop(t)
	d.awaitEvents(1, 1)
	out := d.setUp("-slot.recover", 0)
	verify := regexp.MustCompile(`-verify '.*'`).FindString(out)
	if verify == "" || strings.Contains(out, "-resend") {
		t.Fatalf("want the advice to verify, and not to resend:\n%s", out)
	}
	running := d.start(d.command)
	d.await("there is a checkpoint", `SELECT FROM outbox_relay WHERE checkpoint_at IS NOT NULL`)
	d.mustShell(d.command + " " + verify)
	running.Stop(t)

	d.dropSlot()
	running = d.start(d.command)
	running.Await(t, 0, "slot recovery complete")
	if log := running.Stderr(); !strings.Contains(log, "-verify '") || strings.Contains(log, "-resend '") {
		t.Errorf("want the recovery's advice to verify, and not to resend:\n%s", log)
	}
}
