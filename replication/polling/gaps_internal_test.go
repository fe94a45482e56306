package polling

import (
	"math"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// A writer may be listed under another id once it is prepared. It then looks like one writer that has ended and
// one that has begun, but it still holds its positions.
func TestPreparedWriterUnderANewIDKeepsItsGapsOpen(t *testing.T) {
	t.Parallel()
	const beforeWriter, afterWriter = 10, 20
	var g gapTracker
	// Writers without ids never match those of the previous list.
	list := func(known int64, writers ...cursor.Writer) { g.update(writers, probe{}, math.MaxInt64, known) }
	list(beforeWriter)
	list(afterWriter, cursor.Writer{})
	for range 2 {
		if list(afterWriter, cursor.Writer{Prepared: true}); g.closable() != beforeWriter {
			t.Fatalf("the gaps up to %d may close while the writer is prepared, want %d", g.closable(), beforeWriter)
		}
	}

	list(afterWriter) // the writer may have committed after this read
	if list(afterWriter); g.closable() != afterWriter {
		t.Errorf("the gaps up to %d may close after the writer has ended, want %d", g.closable(), afterWriter)
	}
}
