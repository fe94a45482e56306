package registry

import (
	"context"
	"fmt"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
)

// Views gives the commands read access. It returns nil for a converter that uses no registry.
func (r *Registry) Views() (key, value *View) { return newView(r.key), newView(r.value) }

// maxParsed bounds a View's cache, because each expanded payload can have a schema of its own.
const maxParsed = 1024

// View is the registry as the key converter or the value converter uses it. It is not safe for concurrent use.
type View struct {
	side   *side
	parsed map[string]*avro.Schema
}

func newView(s *side) *View {
	if s == nil {
		return nil
	}
	return &View{side: s, parsed: map[string]*avro.Schema{}}
}

// UsesLatest reports that data is written with its subject's latest schema, and not with its own.
func (v *View) UsesLatest() bool { return v.side.UseLatest && !v.side.AutoRegister }

// SchemaByID returns "" if the registry answers that it has no such schema.
func (v *View) SchemaByID(ctx context.Context, id uint32) (string, error) {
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

// Readable returns data as a dead letter has it after the registry has rejected its schema.
func (v *View) Readable(data []byte, schema string) []byte {
	return readableWith(v.parse, data, schema)
}

func (v *View) parse(text string) (_ *avro.Schema, err error) {
	if len(v.parsed) >= maxParsed {
		clear(v.parsed)
	}
	if v.parsed[text] == nil {
		v.parsed[text], err = parse(text)
	}
	return v.parsed[text], err
}
