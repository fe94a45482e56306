package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/schema"
)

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
