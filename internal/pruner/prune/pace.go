package prune

import (
	"context"
	"time"
)

// stepsPerPause is how many steps that only read share one pause.
const stepsPerPause = 16

// pacer keeps a series of steps that only read from using more than half of the time.
type pacer struct {
	steps int
	since time.Time
}

func newPacer() *pacer { return &pacer{since: time.Now()} }

// step counts a step that has ended, and calls pause if that is due.
func (p *pacer) step(ctx context.Context, pause func(context.Context, time.Duration) error) error {
	if p.steps++; p.steps < stepsPerPause {
		return nil
	}
	err := pause(ctx, time.Since(p.since))
	p.steps, p.since = 0, time.Now()
	return err
}
