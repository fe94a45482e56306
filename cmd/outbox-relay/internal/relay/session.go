package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
)

var errProducerEnded = errors.New("the producer ended")

// produce starts the producer on a flow. hard ends when cancel is called, when
// the producer gives up, and shutdown.timeout after ctx: a stop drains first. wait
// returns what the producer ended with.
func (r *Relay) produce(ctx context.Context, f *flow) (hard context.Context, cancel context.CancelCauseFunc, wait func() error) {
	hard, cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	unhook := context.AfterFunc(ctx, func() {
		r.state.enter(PhaseStopping)
		r.log.Info().Str("cause", context.Cause(ctx).Error()).Int("unacked", f.unacked()).Msg("stopping")
		time.AfterFunc(r.cfg.ShutdownTimeout, func() { cancel(errShutdownTimeout) })
	})
	produced := make(chan error, 1)
	source, stop := r.registered(hard, f)
	go func() {
		err := r.cfg.Producer.Run(hard, source)
		stop()
		if err != nil {
			cancel(fmt.Errorf("%w: %w", errProducerEnded, err))
		}
		produced <- err
	}()
	return hard, cancel, func() error {
		unhook()
		return <-produced
	}
}

// relay runs reader and producer. The reader owns the source and runs here; when
// either ends, the other is ended and waited for.
func (r *Relay) relay(ctx context.Context, source Source, f *flow) error {
	hard, cancel, wait := r.produce(ctx, f)
	r.cut.Store(&cancel)
	defer r.cut.Store(nil)
	defer context.AfterFunc(ctx, func() { signal(r.outboxes.news) })() // it may stand before a row
	h := r.newHandler(f)
	h.ask = func(rel *schema.Relation) error { return source.Describe(hard, rel) }
	h.wait = func(room <-chan struct{}) error { return source.Wait(hard, room, h) }
	h.stopping = func() bool { return ctx.Err() != nil }
	h.moved = r.recovery(source.Position())
	if _, streams := source.(*replication.Stream); streams { // for other rows, advice to move the slot would skip events
		h.slot = r.cfg.Replication.Slot
	}

	err := source.Run(hard, ctx, h)
	if err == nil {
		err = r.finish(hard, source, h)
	} else {
		r.deliver(err, cancel, source, h)
	}
	cancel(err)
	if err != nil && !errors.Is(err, errProducerEnded) {
		source.Close() //nolint:errcheck // a server that shuts down must not wait for the producer's last answers
	}
	if producerErr := wait(); producerErr != nil && errors.Is(err, errProducerEnded) {
		err = brokerProblem(h.slot, producerErr)
		r.farewell(source, h)
	}
	return err
}

// registered is the flow as the producer sees it: with the ids of the schemas filled in,
// if there is a registry. stop follows the producer's end.
func (r *Relay) registered(ctx context.Context, f *flow) (source kafka.Source, stop func()) {
	if r.cfg.Registry == nil {
		return f, func() {}
	}
	return r.cfg.Registry.Source(ctx, f, func() { signal(f.ready) })
}

// newFlow makes the flow of a session that begins at a position.
func (r *Relay) newFlow(start uint64) *flow {
	f := newFlow(start, r.cfg.Limits, r.cfg.Metrics.delays)
	f.recent, f.trace, f.partitions = &r.recent, r.cfg.Tracer, r.cfg.Producer.Partitions
	return f
}

// flowOf makes the flow of a source. What was polled goes to the brokers only while the
// lease holds: a relay that was frozen must not send old events after another one has sent
// new ones.
func (r *Relay) flowOf(source Source) *flow {
	f := r.newFlow(uint64(source.Position().Confirmed))
	if leased, ok := source.(interface{ Leads() bool }); ok {
		f.leads = leased.Leads
	}
	return f
}

// newHandler makes the reader's side of a flow.
func (r *Relay) newHandler(f *flow) *handler {
	return &handler{
		writer: writer{flow: f, received: &r.received, blocked: r.cfg.Metrics.blocked},
		tables: tables{cfg: &r.cfg, outboxes: r.outboxes, targets: make(map[*schema.Relation]*target)},
		cfg:    &r.cfg, skip: r.skip, crossing: r.crossing, log: r.log, seldom: r.log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 30 * time.Second}),
	}
}

var errShutdownTimeout = errors.New("shutdown.timeout passed before everything was acknowledged; what was not is sent again at the next start")

// finish waits for the acknowledgements after a stop, and confirms.
func (r *Relay) finish(hard context.Context, source Source, h *handler) error {
	h.finish()
	err := h.wait(h.flow.drained)
	if errors.Is(err, errShutdownTimeout) {
		r.farewell(source, h)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(hard), farewellTimeout)
	defer cancel()
	if err := source.Finish(ctx, h); err != nil {
		return unconfirmed(err, h)
	}
	e := r.log.Info()
	if s, ok := source.(*polling.Source); ok {
		e.Strs("positions", s.Done())
	} else {
		e.Stringer("confirmed_lsn", h.Confirmed())
	}
	e.Msg("stopped, everything relayed is confirmed")
	return nil
}

// deliver confirms what comes before an event that no restart gets past. It must not wait in
// a slot that a person may have to drop.
func (r *Relay) deliver(err error, cancel context.CancelCauseFunc, source Source, h *handler) {
	switch {
	case errors.As(err, new(*stuckError)):
		r.drain(cancel, h)
		r.farewell(source, h)
	case replication.ClassOf(err) == replication.Human: // the server has ended the stream
		r.drain(cancel, h)
		source.Close() //nolint:errcheck // the slot must be free
		ctx, cancel := context.WithTimeout(context.Background(), farewellTimeout)
		defer cancel()
		r.tellUnconfirmed(start.Advance(ctx, &r.cfg.Replication.Config, h.Confirmed()))
	}
}

// drain waits for what is under way, at most for shutdown.timeout. Nothing can follow it.
func (r *Relay) drain(cancel context.CancelCauseFunc, h *handler) {
	defer time.AfterFunc(r.cfg.ShutdownTimeout, func() { cancel(errShutdownTimeout) }).Stop()
	h.finish()
	if err := h.wait(h.flow.drained); err != nil {
		r.log.Debug().Err(err).Msg("rows before the refused one were not all acknowledged")
	}
}

// farewellTimeout bounds the last words to the server.
const farewellTimeout = 3 * time.Second

// farewell confirms what was acknowledged before an end with an error, so that
// less is sent again. Its own failure changes nothing.
func (r *Relay) farewell(source Source, h *handler) {
	ctx, cancel := context.WithTimeout(context.Background(), farewellTimeout)
	defer cancel()
	r.tellUnconfirmed(source.Finish(ctx, h))
}

func (r *Relay) tellUnconfirmed(err error) {
	if err != nil {
		r.log.Debug().Err(err).Msg("last position was not confirmed")
	}
}

// reporter logs what happens while a session opens, and what its source has to tell.
type reporter struct{ *Relay }

var (
	_ start.Reporter   = reporter{}
	_ polling.Reporter = leaseReporter{}
)

// SlotCreated implements start.Reporter.
func (r reporter) SlotCreated(slot string, lsn pglogrepl.LSN, rows int64) {
	r.cfg.Metrics.slotCreated.Inc()
	e := r.log.Warn().Str("slot", slot).Stringer("lsn", lsn)
	if rows >= 0 {
		e = e.Int64("rows_before", rows)
	}
	e.Msg("replication slot created; rows committed before it are not relayed")
}

// SnapshotBegins implements start.Reporter.
func (r reporter) SnapshotBegins(slot string, lsn pglogrepl.LSN, again bool) {
	if !again {
		r.cfg.Metrics.slotCreated.Inc()
	}
	r.log.Info().Str("slot", slot).Stringer("lsn", lsn).Bool("slot_is_older", again).Str("snapshot_mode", string(r.cfg.Replication.Snapshot)).
		Msg("snapshot begins")
}

// WaitingForSlot implements start.Reporter.
func (r reporter) WaitingForSlot(slot string, pid int32, application string) {
	r.letIn = true
	r.state.waitFor(pid, application)
	err := fmt.Errorf("replication slot %q is active for pid %d (%s)", slot, pid, application)
	r.held.Failed(err, func(e *zerolog.Event) { e.Int32("pid", pid).Str("application_name", application) })
}

// WaitingForTransaction implements start.Reporter.
func (r reporter) WaitingForTransaction(pid int32, application, state string, age time.Duration) {
	r.log.Warn().Int32("pid", pid).Str("application_name", application).Str("state", state).Stringer("age", age).
		Msg("creating the replication slot waits for a running transaction")
}

// SlotMoved implements start.Reporter.
func (r reporter) SlotMoved(slot string, from, to pglogrepl.LSN) {
	r.log.Warn().Str("slot", slot).Stringer("from", from).Stringer("to", to).
		Msg("the slot was moved by somebody else; events between the two positions were not relayed by this process")
}

// OrdinarySlot implements start.Reporter.
func (r reporter) OrdinarySlot(slot, version string) {
	r.log.Warn().Str("slot", slot).Str("version", version).
		Msg("slot.failover has no effect before PostgreSQL 17: no standby keeps a copy of the slot, so a failover loses it")
}

// StandbyBehind implements start.Reporter.
func (r reporter) StandbyBehind(_, message string) {
	r.standby.Store(&standbyWait{time.Now(), message})
	r.behind.Failed(errors.New(message))
}

// HistoryChanged implements start.Reporter.
func (r reporter) HistoryChanged(before, now replication.Position) {
	r.log.Warn().Str("system_id_before", before.SystemID).Int32("timeline_before", before.Timeline).
		Str("system_id", now.SystemID).Int32("timeline", now.Timeline).
		Msg("the server has another history than before; starting where its slot says")
}

// leaseReporter does the same where the table is polled.
type leaseReporter struct{ reporter }

// SnapshotBegins implements polling.Reporter.
func (r leaseReporter) SnapshotBegins(table string) {
	r.log.Info().Str("table", table).Msg("snapshot begins: the rows from before the set-up are relayed first")
}

// WaitingForLease implements polling.Reporter.
func (r leaseReporter) WaitingForLease(owner string, left time.Duration) {
	r.letIn = true
	r.state.waitFor(0, owner)
	r.leased.Failed(fmt.Errorf("%s has the lease", owner), func(e *zerolog.Event) { e.Str("owner", owner).Stringer("left", left.Round(time.Millisecond)) })
}

// TookOver implements polling.Reporter.
func (r leaseReporter) TookOver(owner string) {
	r.cfg.Metrics.takeovers.Inc()
	r.log.Warn().Str("owner", owner).Msg("took over from a relay that had not given its lease back; what it had sent and not noted comes again")
}

// Vanished implements polling.Reporter.
func (r leaseReporter) Vanished(table string, numbers int64) {
	r.cfg.Metrics.vanished.Add(float64(numbers))
	r.log.Error().Str("table", table).Int64("numbers", numbers).
		Msg("transactions take positions in the outbox and leave no event: if the application deletes its events in the transaction that writes them, nobody can ever read them; " +
			"let it leave them (outbox-pruner deletes what is relayed), or read the WAL: -mode replication")
}

// NumberedAnew implements polling.Reporter.
func (r leaseReporter) NumberedAnew(table string, from int64) {
	r.log.Warn().Str("table", table).Int64("from", from).Msg("the outbox was emptied and its positions begin again, as after TRUNCATE … RESTART IDENTITY; all events in it are sent")
}

// WaitingToLeave implements polling.Reporter.
func (r reporter) WaitingToLeave(transactions int) {
	r.leaving.Failed(fmt.Errorf("%d transactions that write to the outbox are still open or prepared", transactions))
}
