package registry

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/schema"
)

const (
	backoffFirst = 100 * time.Millisecond
	backoffMost  = 10 * time.Second
	// refusedFor is how long a refusal stands before the registry is asked again: a
	// person may have changed its rules.
	refusedFor = time.Minute
	// maxKnown bounds what is remembered. Beyond it everything is asked for anew, which
	// a registry answers with the same ids.
	maxKnown = 1 << 16
	// logAgain is the pause between two lines about the same trouble.
	logAgain = 30 * time.Second
)

// Registry remembers the ids of schemas and asks for those that it does not know. It
// outlives the sessions of a relay.
type Registry struct {
	key, value *side // nil for a converter without a registry
	log        zerolog.Logger
	observe    func(result string)
	places     chan struct{} // one for each question under way

	mu      sync.Mutex
	known   map[question]*answer
	failing int // questions that have failed and are asked again
	status  Status
	nextLog time.Time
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

// answer is what is known about one. Registry's lock covers it.
type answer struct {
	subject string
	asking  bool
	known   bool
	id      uint32
	as      *translation // nil where values stay as they are
	refused error
	until   time.Time // when a refusal is to be asked for again
}

// New makes a Registry for the converters that have a configuration. observe is told of
// each answer: registered, refused or failed. It may be called from several goroutines.
func New(key, value *Config, log zerolog.Logger, observe func(result string)) (*Registry, error) {
	r := &Registry{log: log, observe: observe, places: make(chan struct{}, parallel), known: map[question]*answer{}}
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
	return r.status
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
	failed := false
	defer func() { r.recovered(failed, ctx.Err() == nil) }()
	pause := backoffFirst
	for {
		id, as, err := s.ask(ctx, a.subject, of)
		var refused *RefusedError
		switch {
		case err == nil:
			r.observe("registered")
			r.settle(a, func() { a.known, a.id, a.as, a.refused = true, uint32(id), as, nil })
			return
		case errors.As(err, &refused):
			r.observe("refused")
			r.settle(a, func() { a.known, a.refused, a.until = true, err, time.Now().Add(refusedFor) })
			return
		case ctx.Err() != nil:
			r.settle(a, func() {})
			return
		}
		r.observe("failed")
		r.failed(s, err, !failed)
		failed = true
		select {
		case <-ctx.Done():
		case <-time.After(pause/2 + rand.N(pause)):
		}
		pause = min(2*pause, backoffMost)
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
		r.status.Failing, r.nextLog = now, now
	}
	r.status.Registry, r.status.LastError = s.String(), err.Error()
	if now.Before(r.nextLog) {
		return
	}
	r.nextLog = now.Add(logAgain)
	r.log.Error().Err(err).Str("registry", r.status.Registry).Dur("failing_for", now.Sub(r.status.Failing)).
		Msg("schema registry gives no ids: events wait, and it is asked again")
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
		r.log.Info().Str("registry", r.status.Registry).Msg("schema registry answers again")
	}
}

// RefusedError says that a registry will not have a schema, or has none: records of it
// can never be sent as things are.
type RefusedError struct {
	Subject string
	Err     error
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the schema registry refuses the schema of subject %q: %v", e.Subject, e.Err)
}

// Unwrap returns the registry's answer.
func (e *RefusedError) Unwrap() error { return e.Err }

// DeniedError says that the registry does not let this user in.
type DeniedError struct{ Err error }

func (e *DeniedError) Error() string {
	return fmt.Sprintf("%v; correct basic.auth.user.info or bearer.auth.token, or grant this user the right to read and write subjects", e.Err)
}

// Unwrap returns the registry's answer.
func (e *DeniedError) Unwrap() error { return e.Err }

// ask registers a schema, or looks it up. A RefusedError is about this schema; any
// other error is an outage.
func (s *side) ask(ctx context.Context, subject string, of *schema.Registered) (id int, as *translation, err error) {
	if s.Normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	mine := sr.Schema{Schema: of.Text, Type: sr.TypeAvro}
	switch {
	case s.AutoRegister:
		id, err = s.client.RegisterSchema(ctx, subject, mine, -1, -1)
	case s.UseLatest:
		var latest sr.SubjectSchema
		if latest, err = s.client.SchemaByVersion(ctx, subject, -1); err == nil {
			if as, err = translate(of.Text, latest.Schema.Schema); err != nil {
				return 0, nil, &RefusedError{subject, fmt.Errorf("its latest version, which use.latest.version asks for, cannot hold what is sent: %w", err)}
			}
			id = latest.ID
		}
	default:
		var found sr.SubjectSchema
		found, err = s.client.LookupSchema(ctx, subject, mine)
		id = found.ID
	}
	return id, as, s.judge(subject, err)
}

// readOnly is Confluent's code for a subject that takes no schema for now.
const readOnly = 42205

// judge tells a verdict on the schema from trouble that passes or that a person ends.
// The status decides: registries other than Confluent's have codes of their own.
func (s *side) judge(subject string, err error) error {
	var answer *sr.ResponseError
	if !errors.As(err, &answer) {
		return err
	}
	err = fmt.Errorf("%s %s: status %d: %w", answer.Method, answer.URL, answer.StatusCode, err)
	switch answer.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden:
		return &DeniedError{err}
	case http.StatusConflict:
		return &RefusedError{subject, fmt.Errorf("%w; way out: let the subject take it (PUT /config/%s, compatibility NONE, for as long as it needs)", err, subject)}
	case http.StatusUnprocessableEntity:
		if answer.ErrorCode != readOnly {
			return &RefusedError{subject, err}
		}
	case http.StatusNotFound:
		if !s.AutoRegister {
			return &RefusedError{subject, fmt.Errorf("%w; way out: register it, or set auto.register.schemas=true", err)}
		}
	}
	return err
}

// Greet asks whether the registries are there and let this user in.
func (r *Registry) Greet(ctx context.Context) error {
	for _, s := range r.sides() {
		if _, err := s.client.SupportedTypes(ctx); err != nil {
			return fmt.Errorf("schema registry %s: %w", s, s.judge("", err))
		}
	}
	return nil
}
