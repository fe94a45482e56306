package setup_test

import (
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
