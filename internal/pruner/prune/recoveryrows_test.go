package prune_test

import (
	"testing"
)

// A recovery needs the anchor row to prove that no position was reused, and stops without it.
func TestAnchorOfTheCheckpointIsKept(t *testing.T) {
	t.Parallel()
	r := polledRig(t)
	r.coverAndPass()
	r.insert(1, 2, 3)
	r.exec(`UPDATE outbox_relay SET checkpoint_at = now(), state = '{"anchor": {"position": 3, "rows": 1}}'`)
	r.coverAndPass()
	r.want("3")
}
