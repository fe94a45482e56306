package prune

import (
	"cmp"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

const (
	// defaultPages is the size of a step without Config.BatchPages.
	defaultPages = 32
	// maxStride bounds a transaction whose rows are much larger than those of the previous one.
	maxStride = 16
	// A stride doubles after a transaction that took less than quickBatch, and halves after one that took over twice as long.
	quickBatch = 50 * time.Millisecond
)

// stride is the number of consecutive steps of a walk that share a transaction. PostgreSQL needs longer to plan the
// DELETE than to run it on one step. But a fixed larger step could take seconds, because its rows may be in TOAST.
type stride struct {
	steps int
	most  int
	quick time.Duration
}

// newStride returns a stride that stays at one step if the operator has limited the rate in any way.
func (p *Pruner) newStride() stride {
	s := stride{steps: 1, most: maxStride, quick: p.quickBatch}
	if p.cfg.BatchPages > 0 || p.cfg.BatchSize > 0 || p.cfg.Pause > 0 {
		s.most = 1
	}
	return s
}

// stepWidth returns how many pages of each leaf one step covers.
func (c *Config) stepWidth(leaves int) int {
	return max(1, cmp.Or(c.BatchPages, defaultPages)/max(1, leaves))
}

// take returns how many of the steps that begin at these pages belong to the next transaction.
func (s *stride) take(starts []int, width int) int {
	n := 1
	for n < min(s.steps, len(starts)) && starts[n] == starts[0]+n*width {
		n++
	}
	return n
}

// adapt takes the duration of a transaction that has deleted rows in a number of steps.
func (s *stride) adapt(steps int, took time.Duration) {
	switch {
	case took < s.quick:
		s.steps = min(max(s.steps, 2*steps), s.most)
	case took > 2*s.quick:
		s.steps = max(1, steps/2)
	}
}

// retries reports whether a transaction of several steps has failed in a way that single steps may avoid, and returns to those.
// So a locked or referenced row keeps only the rows of its own step.
func (s *stride) retries(steps int, err error) bool {
	timedOut := sqlstate.Is(err, sqlstate.QueryCanceled)
	if steps == 1 || !timedOut && !isLocked(err) && !hasCode(err, foreignKeyViolation) {
		return false
	}
	if timedOut {
		s.most = steps / 2
	}
	s.steps = 1
	return true
}
