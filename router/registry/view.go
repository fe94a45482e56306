package registry

import (
	"context"
	"fmt"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/internal/kafka/registryview"
)

func init() {
	registryview.Of = func(of registryview.Registry) (key, value registryview.Converter) {
		r := of.(*Registry)
		return newView(r.key), newView(r.value)
	}
}

// maxParsed bounds a view's cache, because each expanded payload can have a schema of its own.
const maxParsed = 1024

// view implements registryview.Converter.
type view struct {
	side   *side
	parsed map[string]*avro.Schema
}

func newView(s *side) registryview.Converter {
	if s == nil {
		return nil
	}
	return &view{side: s, parsed: map[string]*avro.Schema{}}
}

func (v *view) UsesLatest() bool { return v.side.UseLatest && !v.side.AutoRegister }

func (v *view) SchemaByID(ctx context.Context, id uint32) (string, error) {
	var found sr.Schema
	err := v.side.withFailover(func(client *sr.Client) (err error) {
		switch found, err = client.SchemaByID(ctx, int(id)); {
		case isNotFound(err):
			return nil
		case err == nil && found.Schema == "":
			return errIncompleteResponse
		}
		return describe(err)
	})
	if err != nil {
		return "", fmt.Errorf("look up schema %d in schema registry %s: %w", id, v.side, err)
	}
	return found.Schema, nil
}

func (v *view) Readable(data []byte, schema string) []byte {
	return readableWith(v.parse, data, schema)
}

func (v *view) parse(text string) (_ *avro.Schema, err error) {
	if len(v.parsed) >= maxParsed {
		clear(v.parsed)
	}
	if v.parsed[text] == nil {
		v.parsed[text], err = parse(text)
	}
	return v.parsed[text], err
}
