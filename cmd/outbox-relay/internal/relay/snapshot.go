package relay

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
)

// start begins a stream, and relays the snapshot before it if one is due. It returns neither
// a stream nor an error if there is nothing to stream: the relay was stopped in the snapshot,
// or a snapshot was all it was started for. unacked counts the events of a snapshot that was
// broken off.
func (r *Relay) start(ctx context.Context) (stream *replication.Stream, unacked int, err error) {
	for {
		looked := time.Now()
		s, err := start.Open(ctx, r.cfg.Replication, &r.memory, reporter{r})
		if err != nil {
			return nil, 0, err
		}
		r.end = s.Facts.End
		r.outboxes.learn(s.Facts, looked)
		if s.Snapshot == nil {
			if s.Stream == nil {
				s.Close()
				r.log.Info().Str("slot", r.cfg.Replication.Slot).Msg("the slot exists and no snapshot of it is unfinished, so there is none to take")
			}
			return s.Stream, 0, nil
		}
		p := r.newReading(s.Snapshot.Rows)
		unacked, done, err := r.snapshot(ctx, s.Snapshot, p)
		if err == nil {
			err = finishSnapshot(ctx, s, p, done)
		}
		s.Close()
		if p.rows > 0 && replication.ClassOf(err) == replication.Transient {
			r.letIn = true // the server has let it read: what keeps it out from now on passes
		}
		if err != nil || !done || r.cfg.Replication.Snapshot == start.InitialOnly {
			return nil, unacked, err
		}
	}
}

// snapshot relays the rows of a snapshot until the brokers have acknowledged all
// of them (done), or until the stop.
func (r *Relay) snapshot(ctx context.Context, snap *start.Snapshot, p *reading) (unacked int, done bool, err error) {
	f := r.newFlow(uint64(snap.LSN()))
	r.state.began(PhaseSnapshot, nil, f)
	defer r.state.ended()
	hard, cancel, wait := r.produce(ctx, f)
	defer r.progress.Store(nil)
	h := r.newSnapshotHandler(f, p)
	h.wait = func(room <-chan struct{}) error { return await(hard, room) }

	done, err = r.readSnapshot(ctx, hard, snap, h)
	if errors.As(err, new(*stuckError)) {
		r.drain(cancel, h)
	}
	cancel(err)
	if producerErr := wait(); producerErr != nil && errors.Is(err, errProducerEnded) {
		err = brokerProblem(h.slot, producerErr)
	}
	h.finish() // what was read and not handed on is unacknowledged too
	p.last = string(bytes.Trim(h.rec.ID(), `"`))
	return f.unacked(), done, err
}

func (r *Relay) newSnapshotHandler(f *flow, p *reading) *handler {
	h := r.newHandler(f)
	h.snapshot = p
	h.ask = func(*schema.Relation) error { return nil } // the snapshot has done it
	return h
}

// await waits until ch is readable, or returns why ctx is done.
func await[T any](ctx context.Context, ch <-chan T) error {
	select {
	case <-ch:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

var errSnapshotStopped = errors.New("stopped in a snapshot")

func (r *Relay) readSnapshot(stop, hard context.Context, snap *start.Snapshot, h *handler) (done bool, err error) {
	reading, end := context.WithCancelCause(hard)
	defer end(nil)
	defer context.AfterFunc(stop, func() { end(errSnapshotStopped) })()
	err = snap.Run(reading, h)
	if err != nil && !errors.Is(err, errSnapshotStopped) {
		return false, err
	}
	h.finish()
	if waitErr := await(hard, h.flow.drained); waitErr != nil {
		return false, waitErr
	}
	return err == nil, nil
}

// finishSnapshot notes that a snapshot is complete, if it is.
func finishSnapshot(ctx context.Context, s *start.Session, p *reading, done bool) error {
	if !done {
		p.finish("stopped in the snapshot, which begins again at the next start; everything read was acknowledged")
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	if err := s.FinishSnapshot(ctx); err != nil {
		return err
	}
	p.finish("snapshot complete, everything in it was acknowledged")
	return nil
}

// finishTimeout bounds the note that a snapshot is complete.
const finishTimeout = 15 * time.Second
