package registry

import (
	"context"
	"fmt"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/router/registry/internal/transcode"
)

// latestVersion is the version number that selects a subject's latest schema.
const latestVersion = -1

// fetchLatest implements use.latest.version for values that have the schema own.
func (s *side) fetchLatest(ctx context.Context, client *sr.Client, subject, own string) (registration, error) {
	latest, err := client.SchemaByVersion(ctx, subject, latestVersion)
	if err != nil {
		return registration{}, s.classify(subject, err)
	}
	if latest.Schema.Schema == "" {
		return registration{}, errIncompleteResponse
	}
	if latest.Type != sr.TypeAvro {
		return registration{}, &RefusedError{subject, fmt.Errorf("the latest version is %s; use.latest.version requires Avro", latest.Type)}
	}
	texts, err := withReferences(ctx, client, latest.Schema, map[sr.SchemaReference]bool{})
	if err != nil {
		return registration{}, err
	}
	transcoder, err := newTranscoder(own, texts)
	if err != nil {
		return registration{}, &RefusedError{subject, fmt.Errorf("cannot parse the latest version for use.latest.version: %w", err)}
	}
	return registration{id: latest.ID, text: latest.Schema.Schema, transcoder: transcoder}, nil
}

// withReferences returns the texts of a schema and of everything it references,
// dependencies first. A dangling reference is the registry's fault, so it is an outage.
func withReferences(ctx context.Context, client *sr.Client, root sr.Schema, seen map[sr.SchemaReference]bool) ([]string, error) {
	var texts []string
	for _, reference := range root.References {
		reference.Name = "" // One version may be referenced under several names.
		if seen[reference] {
			continue
		}
		seen[reference] = true
		found, err := client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), reference.Subject, reference.Version)
		if err == nil && found.Schema.Schema == "" {
			err = errIncompleteResponse
		}
		if err != nil {
			return nil, fmt.Errorf("fetch version %d of referenced subject %q: %w", reference.Version, reference.Subject, describe(err))
		}
		nested, err := withReferences(ctx, client, found.Schema, seen)
		if err != nil {
			return nil, err
		}
		texts = append(texts, nested...)
	}
	return append(texts, root.Schema), nil
}

// newTranscoder converts from own to the last of texts.
func newTranscoder(own string, texts []string) (*transcode.Transcoder, error) {
	from, err := parse(withoutLeadingDot.Replace(own))
	if err != nil {
		return nil, err
	}
	var named avro.SchemaCache
	var to *avro.Schema
	for _, text := range texts {
		if to, err = named.Parse(withoutLeadingDot.Replace(text), avro.WithLaxNames(nil)); err != nil {
			return nil, err
		}
	}
	return transcode.New(from, to)
}
