package registry

import (
	"bytes"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

const (
	defaultRevalidateInterval = 30 * time.Second
	// revalidateSample is the number of valid ids after which a round ends, unless it has
	// found a lost one. A registry that loses its data loses many ids at once.
	revalidateSample = 8
)

// cachedID is a schema id that records are being written with.
type cachedID struct {
	side *side
	id   int
	text string
}

// revalidate detects a registry that was reset or restored from a backup. Without it the
// relay would keep writing ids that consumers cannot resolve. It runs until ctx ends.
func (r *Registry) revalidate(ctx context.Context) {
	for backoff.Sleep(ctx, r.revalidateInterval) == nil {
		checked, anyLost := 0, false
		for cached, answers := range r.cachedIDs() { // Map order varies the sample.
			if cached.isLost(ctx) {
				anyLost = true
				r.invalidate(cached, answers)
			}
			if checked++; checked >= revalidateSample && !anyLost || ctx.Err() != nil {
				break
			}
		}
	}
}

func (r *Registry) cachedIDs() map[cachedID][]*answer {
	r.mu.Lock()
	defer r.mu.Unlock()
	ids := map[cachedID][]*answer{}
	for q, a := range r.known {
		if q.subject != "" && a.known && a.refused == nil {
			key := cachedID{side: q.side, id: a.id, text: a.text}
			ids[key] = append(ids[key], a)
		}
	}
	return ids
}

// isLost reports whether the id is unknown to the registry or now denotes another schema.
// An outage proves nothing, and must not hold up events whose ids are cached.
func (c cachedID) isLost(ctx context.Context) bool {
	var found sr.Schema
	missing := false
	err := c.side.withFailover(func(client *sr.Client) (err error) {
		found, err = client.SchemaByID(ctx, c.id)
		missing = missing || isNotFound(err)
		return err
	})
	if err != nil {
		return missing
	}
	return found.Schema != "" && !sameSchema(found.Schema, c.text)
}

// sameSchema ignores formatting, which a registry may change.
func sameSchema(a, b string) bool {
	if a == b {
		return true
	}
	first, errFirst := parse(a)
	second, errSecond := parse(b)
	if errFirst != nil && errSecond != nil {
		return true // Both have references, and cannot be compared on their own.
	}
	return errFirst == nil && errSecond == nil && bytes.Equal(first.Canonical(), second.Canonical())
}

// invalidate makes the next event with this schema request a new id.
func (r *Registry) invalidate(cached cachedID, answers []*answer) {
	r.mu.Lock()
	subject := answers[0].foundIn
	for _, a := range answers {
		a.known, a.lost = false, true
	}
	r.mu.Unlock()
	r.observe("lost")
	r.log.Error().Str("registry", cached.side.String()).Str("subject", subject).Int("schema_id", cached.id).
		Msg("schema registry lost a schema, so consumers may decode records to wrong values; " +
			"stop the consumers and all relays before you restore it, and follow docs/runbook.md#outboxrelayschemalost")
}
