package source

import (
	"fmt"
	"testing"
)

// Otherwise, the receipts of a dropped table would skip events of a new one with the same name.
func TestPollerIdentifiesTheTableOfARowForItsReceipt(t *testing.T) {
	t.Parallel()
	r := newStreamRig(t, true, requestPolling)
	r.db.Exec(t, `UPDATE outbox_relay SET mode = 'polling'`)
	origin := r.read(func(h *stuckHandler) { r.insert(h, "first") }).source.Info().ReceiptOrigin
	if origin == nil {
		t.Fatal("the poller gives its rows no origin")
	}
	r.wantProgress(fmt.Sprintf(`outbox::oid = %d`, origin().FirstOID))
}
