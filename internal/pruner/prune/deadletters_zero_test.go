package prune_test

import "testing"

func TestDeadLetterAtPositionZeroKeepsAllSuchRowsAndTheirKeys(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b c a")
	r.exec(`UPDATE outbox SET position = 0 WHERE id <= 2`)
	r.recordDeadLetters(r.slot, "{[0,1)}")
	r.mustPass(assumeDelivered)
	r.want("1 2 4")
	r.exec(`UPDATE outbox_relay SET state = state - 'dead'`)
	r.mustPass(assumeDelivered)
	r.want("")
}
