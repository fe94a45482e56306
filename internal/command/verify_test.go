package command_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/verify"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
)

// The resend that repairs a missing event would compete with the recovery.
func TestEventOfALostSlotIsMissingOnlyIfRecoveryIsKnownToBeOff(t *testing.T) {
	t.Parallel()
	const audit = "-verify=true -mode=replication"
	r := newRig(t)
	r.insert("a1", small)
	r.exec(`UPDATE outbox_relay SET mode = 'replication', fresh = false, checkpoint_at = now()`)
	r.run(audit, verify.ExitUndecidable, "not confirmed yet")
	r.run(audit+" -slot.recover=false", daemon.Human)

	// Now only the table's comment could show that recovery is set up.
	r.exec(`UPDATE outbox_relay SET checkpoint_at = NULL, state = NULL`)
	r.db.RejectFunctions(t, "^obj_description$")
	r.run(audit, daemon.Config, "whether slot recovery is set up")
}

func TestFailedLookupDoesNotMeanThatRecoveryIsOff(t *testing.T) {
	t.Parallel()
	const audit, failure = "-verify=true -mode=replication", "whether slot recovery is set up"
	r := newRig(t)
	proxy, proxied := faultproxy.Before(t, r.db.DSN)
	proxy.Refuse(true)
	r.run(audit+" -database.url="+proxied, daemon.Restart, failure)
	r.run("-print-ddl -mode=replication -database.url="+proxied, daemon.OK, "CREATE TABLE")
}

func TestAuditWaitsForALockedProgressTableToLearnOfRecovery(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.insert("a1", small)
	r.exec(`UPDATE outbox_relay SET mode = 'replication', fresh = false, checkpoint_at = now()`)
	// The lock outlasts the five seconds for which one lookup waits.
	if _, err := r.db.Connect(t).Exec(t.Context(), `SET idle_in_transaction_session_timeout = '6s'; BEGIN; LOCK outbox_relay`); err != nil {
		t.Fatal(err)
	}
	r.run("-verify=true -mode=replication", verify.ExitUndecidable, "not confirmed yet")
}
