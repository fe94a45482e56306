package registry

import (
	"context"
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Lookup fills a record's schema ids in without ever registering a schema. A key or value for which
// the registry has no schema stays as it is, with id 0. An outage is returned, not retried.
//
// Results are cached, including absent schemas, so a Registry that is used for Lookup must not also
// serve a Source.
func (r *Registry) Lookup(ctx context.Context, rec *router.Record) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if rec.Key, err = r.lookupSide(ctx, r.key, rec.Topic, rec.KeySchema, rec.Key); err != nil {
		return err
	}
	rec.Value, err = r.lookupSide(ctx, r.value, rec.Topic, rec.ValueSchema, rec.Value)
	return err
}

func (r *Registry) lookupSide(ctx context.Context, s *side, topic string, of *schema.Registered, data []byte) ([]byte, error) {
	if of == nil || data == nil {
		return data, nil
	}
	a := r.find(question{side: s, topic: topic, text: of.Text}, of)
	if !a.known {
		result, err := s.underAcceptedName(ctx, s.lookUp, a.subject, of)
		if err != nil && !errors.As(err, new(*RefusedError)) {
			return nil, fmt.Errorf("look up subject %q in schema registry %s: %w", a.subject, s, err)
		}
		a.registration, a.refused, a.known = result, err, true
	}
	if framed, err := r.frame(a, data); err == nil {
		return framed, nil
	}
	return data, nil
}
