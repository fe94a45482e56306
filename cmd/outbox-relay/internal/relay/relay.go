// Package relay joins the parts into a relay: it reads rows from the slot,
// routes them, gives them to the producer, and confirms what the brokers have
// acknowledged. It owns the session loop: connect, stream, lost, back off,
// connect.
package relay

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/cmd/internal/logging"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/otlp"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Source hands committed rows on in their order, and is told which position is done:
// replication.Stream from the WAL, polling.Source from the table.
type Source interface {
	// Position is where it begins.
	Position() replication.Position
	// LastReceived is when the server last answered. Any goroutine may ask.
	LastReceived() time.Time
	Run(hard, stop context.Context, h replication.Handler) error
	// Describe completes a table's Relation with what the catalog says now.
	Describe(ctx context.Context, rel *schema.Relation) error
	Wait(ctx context.Context, room <-chan struct{}, h replication.Handler) error
	Finish(ctx context.Context, h replication.Handler) error
	Close() error
}

var (
	_ Source = (*replication.Stream)(nil)
	_ Source = (*polling.Source)(nil)
)

// Config is what a relay needs. Everything must be set, but for what says that it
// may be empty.
type Config struct {
	Replication     start.Config
	Polling         *polling.Config // how a table is polled, and its progress found
	Mode            polling.Mode    // polling.Polls or polling.Streams; the progress table may name the other, which then changes
	Recover         bool            // slot.recover
	Router          *router.Router
	ExcludeColumns  replication.List           // column.exclude.list: schema.table.column that the router does not see; may be empty
	Unavailable     []byte                     // unavailable.value.placeholder
	After           func(*router.Record) error // changes each event's record behind the router; nil for nothing
	Errors          Errors
	Producer        *kafka.Producer
	Registry        *registry.Registry // of schemas; nil for none
	Limits          Limits
	ReadyMaxAge     time.Duration // ready.max-age: how old an unacknowledged event may be
	ShutdownTimeout time.Duration // how long a stop may wait for acknowledgements
	Tracer          *otlp.Tracer  // nil for none
	Metrics         *Metrics
	Log             zerolog.Logger

	Database string   // for the log
	Brokers  []string // as above
}

// Relay is one slot being relayed.
type Relay struct {
	cfg      Config
	log      zerolog.Logger
	memory   start.Memory
	end      pglogrepl.LSN     // of the server's WAL, when the session began
	letIn    bool              // this process has read from the server, or waited for another one that does
	skip     *skipper          // nil for nothing
	crossing *polling.Crossing // of the session that runs; nil without a progress table
	outboxes *outboxes
	waits

	// For Status, Watch and the metrics, which other goroutines ask.
	state    state
	recent   recent
	received atomic.Uint64 // highest position
	progress atomic.Pointer[Progress]
	sample   atomic.Pointer[start.Sample]
	polled   atomic.Pointer[polling.Sample]
	standby  atomic.Pointer[standbyWait]
	cut      atomic.Pointer[context.CancelCauseFunc] // ends the session that runs
}

// waits are the log's lines about what may last.
type waits struct {
	lost    *logging.Repeated // the session
	held    *logging.Repeated // the slot, by another process
	leased  *logging.Repeated // to another process
	leaving *logging.Repeated // for whom a change of the mode waits
	behind  *logging.Repeated // a standby
}

// New makes a Relay. It does not connect; Run does.
func New(cfg Config) *Relay {
	repeated := func(failed, recovered string) *logging.Repeated {
		return logging.NewRepeated(cfg.Log, failed, recovered)
	}
	r := &Relay{cfg: cfg, log: cfg.Log, outboxes: newOutboxes(), skip: newSkipper(cfg.Errors.Skip, cfg.Log, cfg.Metrics), waits: waits{
		lost:    repeated("replication session lost, connecting again", "replication session restored"),
		held:    repeated("waiting for the replication slot", "replication slot is free"),
		leased:  repeated("waiting for the lease", "the lease is free"),
		leaving: repeated("the change of the mode waits", "the change of the mode goes on"),
		behind:  repeated("PostgreSQL holds events back until a standby has them", "no standby holds events back"),
	}}
	r.cfg.Replication.Routable = r.cfg.Routable
	r.state.enter(PhaseConnecting)
	cfg.Metrics.present.relay.Store(r)
	return r
}

const (
	backoffFirst = 100 * time.Millisecond
	backoffMost  = 10 * time.Second
)

// Run relays until ctx is done, then stops in good order: it reads to the end of
// the open transaction, waits for the acknowledgements and confirms them. It
// returns nil after a complete stop, and otherwise why it cannot go on.
func (r *Relay) Run(ctx context.Context) (err error) {
	defer func() { r.state.end(err) }()
	if err := r.greetRegistry(ctx); err != nil {
		return err
	}
	for pause := backoffFirst; ; pause = min(max(2*pause, backoffFirst), backoffMost) {
		unacked, err := r.session(ctx)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, errModeChanged):
			pause = 0
			continue
		case ctx.Err() != nil && (errors.Is(err, errHeld) || !r.ends(err)):
			return incomplete(unacked, err)
		case r.ends(err):
			return err
		}
		if r.state.relays() {
			pause = backoffFirst
		}
		r.retry(ctx, err, pause)
	}
}

// greetTimeout bounds the first question to the schema registry.
const greetTimeout = 5 * time.Second

// greetRegistry refuses a start with a user whom the schema registry does not let in.
// Whatever else is wrong there may pass, and is told when an event needs it.
func (r *Relay) greetRegistry(ctx context.Context) error {
	if r.cfg.Registry == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	if err := r.cfg.Registry.Greet(ctx); errors.As(err, new(*registry.DeniedError)) {
		return classed(err)
	}
	return nil
}

// retry tells about the lost session and waits, with jitter, so that many relays
// do not come back in step.
func (r *Relay) retry(ctx context.Context, err error, backoff time.Duration) {
	reason := replication.Reason(err)
	r.state.lose(err)
	r.cfg.Metrics.reconnects.WithLabelValues(reason).Inc()
	wait := backoff/2 + rand.N(backoff)
	r.lost.FailedBy(reason, err, func(e *zerolog.Event) { e.Str("reason", reason).Stringer("backoff", wait.Round(time.Millisecond)) })
	select {
	case <-ctx.Done():
	case <-time.After(wait):
	}
}

// session opens one stream and relays it until it ends. It returns nil only
// after a complete stop, and how many events it left unacknowledged.
func (r *Relay) session(ctx context.Context) (unacked int, err error) {
	r.state.enter(PhaseConnecting)
	source, unacked, err := r.open(ctx)
	if source == nil {
		return unacked, err
	}
	r.letIn = true
	defer source.Close() //nolint:errcheck // what mattered was confirmed by Finish
	defer r.crossing.Close()
	f := r.flowOf(source)
	r.state.began(PhaseStreaming, source, f)
	defer r.state.ended()
	r.announce(source)

	reading, end := context.WithCancelCause(ctx)
	changing := r.changeMode(reading, source, end)
	err = r.relay(reading, source, f)
	end(nil)
	changing()
	if stream, ok := source.(*replication.Stream); ok {
		r.memory.Position = stream.Left(pglogrepl.LSN(f.confirmed.Load()))
	}
	if err == nil && ctx.Err() == nil {
		err = r.modeChanged(ctx, context.Cause(reading))
	}
	return f.unacked(), err
}

// open waits for a source. Without one and without an error there is nothing to relay.
func (r *Relay) open(ctx context.Context) (s Source, unacked int, err error) {
	r.crossing = nil
	mode, noted, err := r.cfg.ModeNow(ctx)
	if err != nil {
		return nil, 0, err
	}
	if mode == polling.Polls {
		return r.openPolling(ctx)
	}
	stream, unacked, err := r.start(ctx)
	if stream == nil {
		return nil, unacked, err
	}
	if noted {
		if r.crossing, err = polling.Cross(ctx, *r.cfg.Polling); err != nil {
			stream.Close() //nolint:errcheck // nothing was read
			return nil, 0, err
		}
		if r.cfg.Mode != polling.Polls && r.crossing.Past(stream.Position().Confirmed) {
			r.crossing.Close()
			r.crossing = nil
		}
	}
	return stream, 0, nil
}

func (r *Relay) announce(s Source) {
	e := r.log.Info().Str("database", r.cfg.Database).Str("slot", r.cfg.Replication.Slot).Strs("brokers", r.cfg.Brokers)
	if _, ok := s.(*polling.Source); ok {
		r.leased.Recovered()
		e.Str("mode", string(polling.Polls)).Msg("streaming")
		return
	}
	p := s.Position()
	r.held.Recovered()
	r.skip.missed(p.Confirmed, false) // of what came before, nothing comes any more
	e.Str("publication", r.cfg.Replication.Publication).Stringer("confirmed_lsn", p.Confirmed).Str("system_id", p.SystemID).Int32("timeline", p.Timeline).Msg("streaming")
}
