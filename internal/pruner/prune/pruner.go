// Package prune deletes rows of outbox tables that are old and proven to be relayed (package proof). It owns the loop of passes,
// the deletion in small steps, partition maintenance, and the cleanup of inbox tables.
package prune

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
)

// Pruner prunes the tables of one configuration. Make it with New.
type Pruner struct {
	cfg  Config
	log  zerolog.Logger
	told map[string]bool
	lost *logging.Repeated

	nextSearch map[string]time.Time // of the pruned positions, by table name
	quickBatch time.Duration        // see the constant; tests change it

	mu          sync.Mutex // guards status and statusIndex
	status      Status
	statusIndex map[string]int // into status.Tables, by table name
}

// New makes a Pruner. It does not connect; Run does.
func New(cfg Config) *Pruner {
	cfg.setDefaults()
	p := &Pruner{
		cfg:    cfg,
		log:    cfg.Log,
		told:   map[string]bool{},
		lost:   logging.NewRepeated(cfg.Log, "pass failed, retrying", "passes succeed again"),
		status: initialStatus(&cfg),

		nextSearch: map[string]time.Time{},
		quickBatch: quickBatch,
	}
	p.track(cfg.namedTargets())
	return p
}

// jitter keeps many pruners from running in step.
const jitter = 0.1

// maxRetries bounds the retries of a single pass that was interrupted. A relay's first start changes the source of the proof twice.
const maxRetries = 3

var retry = backoff.Policy{Initial: 500 * time.Millisecond, Max: 30 * time.Second, Jitter: jitter}

// Run makes passes until ctx is done, or one if the configuration says so. It returns nil after a stop that was asked for and after one
// good pass. A daemon that has made a good pass over any table goes on whatever happens: as long as it cannot prove anything, it deletes nothing.
func (p *Pruner) Run(ctx context.Context) error {
	worked := false
	interval := backoff.Policy{Initial: p.cfg.Interval, Max: p.cfg.Interval, Jitter: jitter}
	for failures := 0; ; {
		delay := interval.Delay(1)
		result := p.runRound(ctx)
		err := result.err
		worked = worked || result.succeeded > 0
		p.recordRound(err)
		switch {
		case ctx.Err() != nil && !p.cfg.Once:
			return nil
		case p.cfg.Once && errors.Is(err, errInterrupted) && failures < maxRetries && ctx.Err() == nil:
			failures++
			p.log.Info().Err(err).Msg("retrying the pass")
			continue
		case p.cfg.Once, err != nil && !worked && result.waiting == 0 && errclass.Of(err) != errclass.Transient:
			return err
		case err == nil:
			p.lost.Recovered()
			worked, failures = true, 0
		default:
			failures++
			if result.succeeded == 0 { // one failing table must not multiply the passes over the others
				delay = retry.Delay(failures)
			}
			p.cfg.Metrics.failures.WithLabelValues(errclass.Reason(err)).Inc()
			p.lost.Failed(err, func(e *zerolog.Event) {
				e.Str("reason", errclass.Reason(err)).Stringer("backoff", delay.Round(time.Millisecond))
			})
		}
		if backoff.Sleep(ctx, delay) != nil {
			return nil
		}
	}
}

// once reports true the first time for a remark.
func (p *Pruner) once(remark string) bool {
	first := !p.told[remark]
	p.told[remark] = true
	return first
}
