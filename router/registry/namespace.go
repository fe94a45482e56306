package registry

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/schema"
)

// Without topic.prefix, the name of an envelope begins with a dot. JSON records keep that name, but it is not valid in Avro,
// so the registry gets it without the dot. Builds up to 5bf8d808 registered the dotted name, and a registry that accepted it
// may now accept no other. Only the registry can tell, so the name is chosen here. A value's encoding is the same under both.

// idRequest is side.obtain or side.lookUp.
type idRequest func(ctx context.Context, subject, text string) (registration, error)

// candidate is a schema under one of the two names.
type candidate struct{ subject, text string }

// underAcceptedName requests the id of a schema. The subject is the one that follows from the schema's own name.
func (s *side) underAcceptedName(ctx context.Context, request idRequest, subject string, of *schema.Registered) (registration, error) {
	name, isDotted := strings.CutPrefix(of.Name, ".")
	if !isDotted {
		return request(ctx, subject, of.Text)
	}
	dotted := candidate{subject: subject, text: of.Text}
	valid := candidate{subject: subject, text: withoutLeadingDot.Replace(of.Text)}
	if s.Strategy == Strategies[0] {
		return s.inTopicSubject(ctx, request, valid, dotted)
	}
	valid.subject = strings.TrimSuffix(subject, of.Name) + name
	return s.inRecordSubject(ctx, request, valid, dotted)
}

// withoutLeadingDot corrects the name in a schema's text. It cannot match within a JSON string, where the quotes would be escaped.
var withoutLeadingDot = strings.NewReplacer(`"namespace":".`, `"namespace":"`, `"connect.name":".`, `"connect.name":"`)

// inTopicSubject prefers the valid name. Both names share the subject, so its compatibility rule applies to either.
func (s *side) inTopicSubject(ctx context.Context, request idRequest, valid, dotted candidate) (registration, error) {
	result, err := request(ctx, valid.subject, valid.text)
	switch {
	case isRefused(err):
		if result, err := request(ctx, dotted.subject, dotted.text); !isRefused(err) {
			return result, err
		}
	case errors.As(err, new(*sr.ResponseError)):
		// A read-only subject may have the dotted schema. But an outage must not register it.
		if result, err := s.lookUp(ctx, dotted.subject, dotted.text); err == nil {
			return result, nil
		}
	}
	return result, err
}

// inRecordSubject stays in the dotted subject if that exists. A new one would lack its permissions, and the versions
// with which a schema must be compatible.
func (s *side) inRecordSubject(ctx context.Context, request idRequest, valid, dotted candidate) (registration, error) {
	exists, err := s.hasSubject(ctx, dotted.subject)
	if err != nil {
		return registration{}, err
	}
	if exists {
		if result, err := request(ctx, dotted.subject, dotted.text); !isRefused(err) || hasStatus(err, http.StatusConflict) {
			return result, err
		}
	}
	result, err := request(ctx, valid.subject, valid.text)
	if hasStatus(err, http.StatusForbidden) { // The relay's permissions may cover only the dotted subjects.
		if result, err := request(ctx, dotted.subject, dotted.text); err == nil || (exists && isRefused(err)) {
			return result, err
		}
	}
	return result, err
}

// hasSubject reports whether the registry has a subject that the relay may read.
func (s *side) hasSubject(ctx context.Context, subject string) (exists bool, err error) {
	err = s.withFailover(func(client *sr.Client) error {
		versions, err := client.SubjectVersions(ctx, subject)
		exists = len(versions) > 0
		if isNotFound(err) || hasStatus(err, http.StatusForbidden) {
			return nil
		}
		return describe(err)
	})
	return exists, err
}
