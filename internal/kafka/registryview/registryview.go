// Package registryview gives the commands read access to a registry.Registry, without adding to that package's public API.
package registryview

import "context"

// Converter is the schema registry as the key converter or the value converter uses it. It is not safe for concurrent use.
type Converter interface {
	// UsesLatest reports that data is written with its subject's latest schema, and not with its own.
	UsesLatest() bool
	// SchemaByID returns "" if the registry answers that it has no such schema.
	SchemaByID(ctx context.Context, id uint32) (string, error)
	// Readable returns data as a dead letter has it after the registry has rejected its schema.
	Readable(data []byte, schema string) []byte
}

// Registry is a *registry.Registry, which this package cannot import.
type Registry interface {
	Greet(ctx context.Context) error
}

// Of returns nil for a converter that uses no registry. Package registry sets it.
var Of func(Registry) (key, value Converter)
