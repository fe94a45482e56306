package checkpoint

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

const (
	// stepEvery is how often acknowledged rows are stored. It bounds the duplicates after a crash.
	stepEvery = 500 * time.Millisecond
	// maxStepEvery applies when so many tables are active that a step takes long.
	maxStepEvery = 700 * time.Millisecond
	// roundEvery is how often the tables are compared with the stream.
	roundEvery = time.Second
)

// Status says how well a streaming relay is prepared for the loss of its slot.
type Status struct {
	// At is the last time at which the checkpoint covered every committed event. It is zero
	// until the session's first checkpoint.
	At time.Time
	// Doubt says why a lost slot could not be recovered now. It is nil if it could.
	Doubt error
}

// runner is the state of Session.Run and Session.Leave.
type runner struct {
	*Session
	acked   func() pglogrepl.LSN
	recover func(context.Context) error // starts a recovery, because a row is missing
	roundAt time.Time
	sampled bool // the last step began a round, and the next one compares
	// rowMissing reports that the stream did not carry a row. Streaming on without a connection would send more events ahead of it.
	rowMissing bool
}

// Run keeps the progress rows current while the stream runs. acked must return the position up to
// which the stream's events are acknowledged.
//
// It returns nil when ctx is done. Any error, which may be a *RecoveryStarted, must end the session.
func (s *Session) Run(ctx context.Context, acked func() pglogrepl.LSN, observe func(Status)) error {
	r := &runner{Session: s, acked: acked, recover: s.recoverUnstreamed}
	err := r.loop(pinnedsql.WithLongTimeout(ctx), func() bool {
		observe(s.status)
		return false
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// loop takes steps until done returns true.
func (r *runner) loop(ctx context.Context, done func() bool) error {
	for {
		started := time.Now()
		if err := r.advance(ctx); err != nil {
			return err
		}
		r.report()
		if done() {
			return nil
		}
		pause := min(max(stepEvery, 10*time.Since(started)), maxStepEvery)
		if r.starting() || r.hasUnvisited() {
			pause = cursor.GapEvery
		}
		if err := pinnedsql.Wait(ctx, ctx, pause); err != nil {
			return err
		}
	}
}

// advance takes one step, and returns only an error that must end the session.
func (r *runner) advance(ctx context.Context) error {
	failure := r.step(ctx)
	err := r.tolerate(failure)
	if err == nil && r.cfg.Recover && (sqlstate.Is(failure, sqlstate.InsufficientPrivilege) || sqlstate.Is(failure, sqlstate.UndefinedTable)) {
		r.explainStoreErr(ctx)
	}
	if err != nil && r.db.broken() && r.claimed && !r.rowMissing {
		return r.resume(ctx, err)
	}
	return err
}

// explainStoreErr adds the remedy that -check would print, because the server's error has none.
func (r *runner) explainStoreErr(ctx context.Context) {
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	r.storeErr = errors.Join(r.storeErr, r.cfg.store().Diagnose(ctx, r.link.conn))
}

// starting reports that the session has just begun, and has no checkpoint of its own yet.
func (r *runner) starting() bool {
	return r.tracksRows() && r.status.At.IsZero() && r.storeErr == nil && time.Since(r.openedAt) < 2*roundEvery
}

// hasUnvisited reports that a table awaits its first visit, until which there is no checkpoint.
func (r *runner) hasUnvisited() bool {
	for _, t := range r.tables {
		if t.found != nil && t.failure == nil {
			return r.storeErr == nil
		}
	}
	return false
}

func (r *runner) step(ctx context.Context) error {
	started, acked := time.Now(), r.acked()
	if started.Before(r.retryAt) {
		return nil
	}
	if r.storeErr != nil {
		if err := r.db.reconnect(ctx); err != nil {
			return err
		}
	}
	if !r.claimed {
		return r.claimAgain(ctx)
	}
	if _, err := r.joinStreamed(ctx); err != nil {
		return err
	}
	compares := r.sampled
	r.sampled = !compares && (r.starting() || started.Sub(r.roundAt) >= roundEvery)
	if r.sampled {
		r.roundAt = started
		if err := r.beginRound(ctx); err != nil {
			r.sampled = false
			return err
		}
	}
	holding, err := r.collect(ctx, acked)
	if err != nil {
		return err
	}
	covered := r.status.At
	if r.sampled {
		r.sample(started)
	} else if compares && r.tracksRows() {
		if err := r.checkComparable(ctx, acked); err != nil {
			return err
		}
		if err := r.checkStream(ctx, acked); err != nil {
			return err
		}
	}
	if holding || r.writeDue(acked) {
		if err := r.write(ctx, acked, false); err != nil {
			r.status.At = covered
			return err
		}
	}
	return nil
}

func (r *runner) beginRound(ctx context.Context) error {
	if !r.tracksRows() {
		// A server that shuts down waits for a confirmation, which needs this connection.
		ctx, cancel := pinnedsql.Bound(ctx)
		defer cancel()
		return r.link.conn.Ping(ctx)
	}
	if err := r.watchCatalog(ctx); err != nil {
		return err
	}
	return r.readSequences(ctx)
}

// checkComparable starts a recovery if the comparison could overlook a row that the stream did not carry.
func (r *runner) checkComparable(ctx context.Context, acked pglogrepl.LSN) error {
	t, err := r.findUncomparable(ctx)
	if t == nil {
		return err
	}
	r.rowMissing = true
	if err := r.write(ctx, acked, false); err != nil { // the recovery starts from the stored cursors
		return err
	}
	r.cfg.Log.Warn().Stringer("table", t.numbered.Name).
		Msg("the publication has changed while positions are being reused, so the stream may have left rows out")
	return r.recover(ctx)
}

// checkStream starts a recovery if the stream did not carry a row.
func (r *runner) checkStream(ctx context.Context, acked pglogrepl.LSN) error {
	missing, err := r.compare(ctx, acked)
	switch {
	case missing == nil:
		return err
	case !r.cfg.Recover: // polling is about to take over
		r.bypassed = true
		return nil
	}
	r.rowMissing = true
	if err := r.write(ctx, acked, false); err != nil { // the recovery starts from the stored cursors
		return err
	}
	r.cfg.Log.Warn().Stringer("table", missing.numbered.Name).Int64("position", missing.suspect.position).Msg("the stream did not carry a committed row")
	return r.recover(ctx)
}

// report logs when a problem starts or ends.
func (r *runner) report() {
	problem, log := r.problem(), r.cfg.Log
	switch began := problem != nil; {
	case began == (r.status.Doubt != nil):
	case began && r.cfg.Recover:
		log.Error().Err(r.advise(problem)).Msg("slot recovery would fail if the slot were lost")
	case began:
		log.Warn().Err(errors.Join(problem, errors.New("if the relay stops meanwhile, the next start may take the slot for a replaced one"))).
			Msg("a replaced replication slot could not be detected")
	case r.cfg.Recover:
		log.Info().Msg("a lost replication slot can be recovered again")
	default:
		log.Info().Msg("progress is stored again")
	}
	r.status.Doubt = problem
}

func (r *runner) advise(problem error) error {
	if r.stream.Adviser == nil {
		return problem
	}
	return r.stream.Adviser.Advise(problem)
}
