package verify_test

import (
	"context"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/verify"
)

// provingSource counts the proofs of the filler, each of which reads all listed rows.
type provingSource struct {
	deadLetterModel
	proofs int
}

func (s *provingSource) UnlistFiller(context.Context, verify.Config) error {
	s.proofs++
	return nil
}

func TestAuditProvesTheFillerOnlyForAListedRowWithoutATrace(t *testing.T) {
	t.Parallel()
	corrected := func(m deadLetterModel, row verify.Row) {
		row.Key = []byte("before the correction")
		m.deadLetter(row)
	}
	for name, tt := range map[string]struct {
		write     func(deadLetterModel, verify.Row)
		openAt    int64
		sharesIDs bool
		proofs    int
	}{
		"dead letter":                  {write: deadLetterModel.deadLetter, openAt: 1},
		"corrected dead letter":        {write: corrected, openAt: 1},
		"missing, and not listed":      {write: func(deadLetterModel, verify.Row) {}},
		"missing, and listed":          {write: func(deadLetterModel, verify.Row) {}, openAt: 1, proofs: 1},
		"dead letter of another table": {write: corrected, openAt: 1, sharesIDs: true, proofs: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := &provingSource{deadLetterModel: newDeadLetterModel()}
			source.table.SharesIDs = tt.sharesIDs
			tt.write(source.deadLetterModel, source.insert(1))
			source.deliver(source.insert(2))
			source.rows[0].OpenAt, source.rows[1].OpenAt = tt.openAt, 2
			config := source.config(0)
			config.Source = source
			if _, err := verify.Run(t.Context(), config); err != nil || source.proofs != tt.proofs {
				t.Errorf("got %d proofs and error %v, want %d", source.proofs, err, tt.proofs)
			}
		})
	}
}
