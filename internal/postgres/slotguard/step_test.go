package slotguard

import (
	"testing"

	"github.com/jackc/pglogrepl"
)

func TestStepsBehindALongTransactionDecodeLessThanThreeBacklogs(t *testing.T) {
	t.Parallel()
	for backlog := pglogrepl.LSN(1 << 20); backlog < 1<<42; backlog += backlog / 10 {
		var previous, from, decoded pglogrepl.LSN
		for from < backlog {
			previous, from = from, min(from+step(0, previous), backlog)
			decoded += from
		}
		if decoded >= 3*backlog {
			t.Errorf("a backlog of %d bytes takes %d bytes of decoding", backlog, decoded)
		}
	}
}

func TestStepsStaySmallWithoutALongTransaction(t *testing.T) {
	t.Parallel()
	const previous = 1 << 40
	for _, restart := range []pglogrepl.LSN{previous + 1<<20, previous, previous - 1<<20} {
		if got := step(restart, previous); got != 128<<20 {
			t.Errorf("with restart_lsn %s, the step has %d bytes", restart, got)
		}
	}
}
