package proof_test

import (
	"encoding/json"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// Without the bound, the pruner would still delete the same rows, but scan the whole table for them.
func TestLedgerKeepsThePositionBoundOfRelease6(t *testing.T) {
	t.Parallel()
	const stored = `{"marks": [{"at": "2026-11-30T12:00:00Z", "to": 754, "highest": {"column": "position", "value": 140000}}]}`
	var ledger proof.Ledger
	if err := json.Unmarshal([]byte(stored), &ledger); err != nil {
		t.Fatal(err)
	}
	if highest, known := ledger.HighestBefore(754, "position"); !known || highest != 140000 {
		t.Errorf("the bound is %d (known: %t), want 140000", highest, known)
	}
}
