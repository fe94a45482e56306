package registry

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/base/loglimit"
	"github.com/outbox-relay/outbox-relay/router/registry/internal/transcode"
	"github.com/outbox-relay/outbox-relay/schema"
)

var retryBackoff = backoff.Policy{Initial: 100 * time.Millisecond, Max: 10 * time.Second, Jitter: 0.5}

const (
	// refusedFor is how long a refusal stands before the registry is asked again: a
	// person may have changed its rules.
	refusedFor = time.Minute
	// maxKnown bounds what is remembered. Beyond it everything is asked for anew, which
	// a registry answers with the same ids.
	maxKnown = 1 << 16
)

// Registry remembers the ids of schemas and asks for those that it does not know. It
// outlives the sessions of a relay.
type Registry struct {
	key, value *side // nil for a converter without a registry
	log        zerolog.Logger
	observe    func(result string)
	places     chan struct{} // one for each question under way

	revalidateInterval time.Duration
	rejectionTTL       time.Duration

	mu       sync.Mutex
	known    map[question]*answer
	failing  int              // questions that have failed and are asked again
	pending  []*pendingLookup // oldest first
	status   Status
	logLimit loglimit.Limiter

	loggedOmissions map[omission]bool
}

// Status is how the registry answers. It holds no secret.
type Status struct {
	Registry  string    `json:"registry"`
	Failing   time.Time `json:"failing_since,omitzero"` // zero while it answers
	LastError string    `json:"last_error,omitempty"`
}

// question asks for the id of a schema: by its text, because equal schemas may have
// several addresses.
type question struct {
	side           *side
	topic, subject string // one of them
	text           string
}

// registration is the registry's schema that values are written with.
type registration struct {
	id         int
	text       string
	foundIn    string                // the subject, as underAcceptedName has chosen it
	transcoder *transcode.Transcoder // nil if values need no conversion
}

// answer is what is known about one. Registry's lock covers it.
type answer struct {
	registration
	subject string
	asking  bool
	known   bool
	lost    bool // the registry had the schema, and no longer has it
	refused error
	until   time.Time // when a refusal is to be asked for again
}

// New makes a Registry for the converters that have a configuration. observe is told of
// each answer: registered, refused, failed or lost. It may be called from several goroutines.
func New(key, value *Config, log zerolog.Logger, observe func(result string)) (*Registry, error) {
	r := &Registry{log: log, observe: observe, places: make(chan struct{}, parallel), known: map[question]*answer{}}
	r.revalidateInterval, r.rejectionTTL = defaultRevalidateInterval, refusedFor
	r.loggedOmissions = map[omission]bool{}
	var errKey, errValue error
	if key != nil {
		r.key, errKey = newSide(*key, "key")
	}
	if value != nil {
		r.value, errValue = newSide(*value, "value")
	}
	if err := errors.Join(errKey, errValue); err != nil {
		return nil, err
	}
	for _, s := range r.sides() {
		r.status.Registry = s.String()
	}
	return r, nil
}

func (r *Registry) sides() (out []*side) {
	for _, s := range []*side{r.key, r.value} {
		if s != nil {
			out = append(out, s)
		}
	}
	return out
}

// Status may be called from any goroutine.
func (r *Registry) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.statusWithPending()
}

// find returns what is known about a schema under a topic. The lock is held.
func (r *Registry) find(q question, of *schema.Registered) *answer {
	if a := r.known[q]; a != nil {
		return a
	}
	if len(r.known) >= maxKnown {
		clear(r.known)
	}
	subject, err := q.side.subject(q.topic, of)
	shared := question{side: q.side, subject: subject, text: q.text} // several topics may have one subject
	if r.known[shared] == nil {
		r.known[shared] = &answer{subject: subject, refused: err, known: err != nil} // such a refusal stands for ever
	}
	r.known[q] = r.known[shared]
	return r.known[q]
}

// resolve asks until there is an answer or ctx is done. An outage is asked through,
// with a growing pause.
func (r *Registry) resolve(ctx context.Context, s *side, a *answer, of *schema.Registered) {
	select {
	case r.places <- struct{}{}:
		defer func() { <-r.places }()
	case <-ctx.Done():
		r.settle(a, func() {})
		return
	}
	defer r.trackLookup(s)()
	failed := false
	defer func() { r.recovered(failed, ctx.Err() == nil) }()
	r.mu.Lock()
	lost := a.lost
	r.mu.Unlock()
	for attempt := 1; ; attempt++ {
		result, err := s.underAcceptedName(ctx, s.obtain, a.subject, of)
		until := time.Now().Add(r.rejectionTTL)
		switch {
		case err == nil:
			r.observe("registered")
			r.settle(a, func() {
				a.registration, a.refused, a.until = result, nil, until
				a.known, a.lost = true, false
			})
			return
		case errors.As(err, new(*RefusedError)) && !lost: // A lost schema is not the event's fault.
			r.observe("refused")
			r.settle(a, func() { a.known, a.refused, a.until = true, err, until })
			return
		case ctx.Err() != nil:
			r.settle(a, func() {})
			return
		}
		r.observe("failed")
		r.failed(s, err, !failed)
		failed = true
		if retryBackoff.Wait(ctx, attempt) != nil {
			r.settle(a, func() {})
			return
		}
	}
}

// settle ends a question with what change notes in its answer.
func (r *Registry) settle(a *answer, change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.asking = false
	change()
}

// failed notes trouble, and logs it at once and then from time to time.
func (r *Registry) failed(s *side, err error, first bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if first {
		r.failing++
	}
	if r.status.Failing.IsZero() {
		r.status.Failing = now
		r.logLimit.Reset()
	}
	r.status.Registry, r.status.LastError = s.String(), err.Error()
	if !r.logLimit.Allow(now) {
		return
	}
	r.log.Error().Err(err).Str("registry", r.status.Registry).Dur("failing_for", now.Sub(r.status.Failing)).
		Msg("schema registry request failed; delivery is paused while retrying")
}

// recovered takes a question that had failed off the account.
func (r *Registry) recovered(failed, answered bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !failed {
		return
	}
	if r.failing--; r.failing == 0 {
		r.status.Failing = time.Time{}
	}
	if r.failing == 0 && answered {
		r.log.Info().Str("registry", r.status.Registry).Msg("schema registry is available again")
	}
}

// Greet asks whether the registries are there and let this user in.
func (r *Registry) Greet(ctx context.Context) error {
	for _, s := range r.sides() {
		err := s.withFailover(func(client *sr.Client) error {
			_, err := client.SupportedTypes(ctx)
			return describe(err)
		})
		if err != nil {
			return fmt.Errorf("schema registry %s: %w", s, err)
		}
	}
	return nil
}
