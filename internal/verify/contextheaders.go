package verify

import (
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/router"
)

// Debezium's context headers describe the sender and not the event, so they never make an event different. Consumers
// may still read them, so the report names the options with which the relay sends the same ones.
const (
	contextHeaderPrefix = "__debezium.context."
	runIDHeader         = contextHeaderPrefix + "runId"
)

// contextHeaders says which of them a record has.
type contextHeaders uint8

const (
	noContext contextHeaders = iota
	contextWithoutRunID
	fullContext
	contextKinds
)

func contextHeadersOf(rec *router.Record) contextHeaders {
	kind := noContext
	for _, header := range rec.Headers {
		if header.Key == runIDHeader {
			return fullContext
		}
		if strings.HasPrefix(header.Key, contextHeaderPrefix) {
			kind = contextWithoutRunID
		}
	}
	return kind
}

var contextAdvice = [contextKinds]struct{ has, options string }{
	noContext:           {"no " + contextHeaderPrefix + "* headers, as with Debezium 3.1 and older", "-debezium.compatibility 3.1"},
	contextWithoutRunID: {"the " + contextHeaderPrefix + "* headers without runId", "-debezium.compatibility 3.3"},
	fullContext:         {"all " + contextHeaderPrefix + "* headers", "-debezium.compatibility 3.6"},
}

// contextNotes describes the records whose context headers are not those that the relay would send.
func (t *topic) contextNotes() (notes []string) {
	for kind := range contextKinds {
		if t.recordsByContext[kind] == 0 || kind == t.context {
			continue
		}
		advice := contextAdvice[kind]
		if t.context == noContext {
			advice.options += " -extended.headers.enabled"
		}
		notes = append(notes, fmt.Sprintf("%d records have %s. That does not fail the audit. To keep these headers as they are, run the relay with %s",
			t.recordsByContext[kind], advice.has, advice.options))
	}
	return notes
}
