package relay

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// peers plays Kafka and the other relays for a handover.
type peers struct {
	status     health.Status
	kafka      error
	signalling bool   // the other side shows its signal
	onRaise    func() // may be nil
	raised     []source.Signal
}

func (p *peers) Raise(_ context.Context, signal source.Signal, duration time.Duration) error {
	p.raised = append(p.raised, signal)
	if p.onRaise != nil {
		p.onRaise()
	}
	<-time.After(duration)
	return nil
}

func (p *peers) Raised(context.Context, source.Signal) (bool, error) { return p.signalling, nil }

func (*peers) Close() {}

func (p *peers) newHandover() *handover {
	log := logging.NewRepeated(zerolog.Nop(), "", "")
	return &handover{
		relay:       new(Relay),
		status:      func() health.Status { return p.status },
		probe:       func(context.Context) error { return p.kafka },
		signals:     p,
		unreachable: log,
		unsignalled: log,
	}
}

var errUnreachable = errors.New("no broker responds")

func TestLeaderYieldsOnlyAfterTwoOffersInARowWhileItCannotReachKafka(t *testing.T) {
	t.Parallel()
	type round func(*peers)
	offer := func(*peers) {}
	noOffer := func(p *peers) { p.signalling = false }
	lateOffer := func(*peers) { <-time.After(time.Minute) }
	inSnapshot := func(p *peers) { p.status.State = health.PhaseSnapshot }
	reachable := func(p *peers) { p.kafka = nil }
	recovers := func(p *peers) { p.onRaise = func() { p.status.Kafka.Problem = "" } }
	for name, test := range map[string]struct {
		rounds []round
		yields bool
	}{
		"two offers":              {rounds: []round{offer, offer}, yields: true},
		"during a snapshot":       {rounds: []round{inSnapshot, inSnapshot}, yields: true},
		"one offer":               {rounds: []round{offer}},
		"no standby":              {rounds: []round{noOffer, noOffer}},
		"interrupted offers":      {rounds: []round{offer, noOffer, offer}},
		"offer of an old outage":  {rounds: []round{offer, lateOffer}},
		"end of a general outage": {rounds: []round{offer, reachable}},
		"events flow again":       {rounds: []round{offer, recovers}},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := new(peers)
			h := p.newHandover()
			sending, abort := context.WithCancelCause(t.Context())
			defer abort(nil)
			h.relay.current.Store(&session{abort: abort})
			for _, change := range test.rounds {
				*p = peers{kafka: errUnreachable, signalling: true}
				p.status.State, p.status.Kafka.Problem = health.PhaseStreaming, "timeout"
				change(p)
				h.step(t.Context())
			}
			<-time.After(time.Minute) // a reader that does not notice the handover is aborted
			if yielded := sending.Err() != nil; yielded != test.yields {
				t.Errorf("%s: the leader yields: %t, want %t", name, yielded, test.yields)
			}
		})
	}
}

func TestStandbyOffersATakeoverOnlyIfItCouldDeliver(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(*peers)
		offers bool
	}{
		"healthy":             {change: func(*peers) {}, offers: true},
		"no request":          {change: func(p *peers) { p.signalling = false }},
		"without Kafka":       {change: func(p *peers) { p.kafka = errUnreachable }},
		"without PostgreSQL":  {change: func(p *peers) { p.status.Unreachable = "timeout" }},
		"unusable table":      {change: func(p *peers) { p.status.Catalog.Tables = "unusable" }},
		"polling skips table": {change: func(p *peers) { p.status.Catalog.Tables, p.status.Mode = "unusable", progress.Polls }, offers: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &peers{signalling: true}
			p.status.State = health.PhaseWaitingForSlot
			test.change(p)
			p.newHandover().step(t.Context())
			if offered := slices.Contains(p.raised, source.TakeoverOffer); offered != test.offers {
				t.Errorf("%s: the standby offers: %t, want %t", name, offered, test.offers)
			}
		})
	}
}
