// Package pipeline turns outbox rows and logical messages into Kafka records and
// queues them. It owns the table plans, dead letters and skipped events, and works
// the same for streams, polling, snapshots and -resend.
package pipeline

import (
	"fmt"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/engine/otlp"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Options decide which record a row becomes.
type Options struct {
	Router         *router.Router
	Routing        router.Options             // from which Router was built
	MaxRequestSize int                        // as the producer enforces it
	ExcludeColumns dbstate.List               // column.exclude.list
	Unavailable    []byte                     // unavailable.value.placeholder
	After          func(*router.Record) error // transforms.after; may be nil
	Errors         Errors
	// PositionColumn, if set, identifies streamed rows as polling would; see Handler.position.
	PositionColumn string
}

// Errors is the policy for events that cannot be relayed.
type Errors struct {
	DeadLetters    bool // errors.tolerance=all
	Copies         bool // the records go to the topics of resend.topic.prefix, and must not become dead letters
	FailUnexpanded bool // expand.json.failure=fail
	Skip           Skip
	Unlisted       UnlistedMode
}

// WithRouting returns a copy of the options with a new router.
func (o Options) WithRouting(routing router.Options) (_ Options, err error) {
	o.Routing = routing
	o.Router, err = router.New(routing)
	return o, err
}

// Bind returns the routing plan for a table.
func (o *Options) Bind(rel *schema.Relation) (*router.Plan, error) {
	t, err := o.bindTable(rel)
	if err != nil {
		return nil, err
	}
	return t.plan, nil
}

// Routable returns why the rows of a table could not be routed, or nil.
func (o *Options) Routable(rel *schema.Relation) error {
	_, err := o.bindTable(rel)
	return err
}

// postprocess applies the expansion policy and the transforms to a routed record.
func (o *Options) postprocess(rec *router.Record, e *event) (failure, error) {
	if rec.Unexpanded != "" && o.Errors.FailUnexpanded {
		return payloadFailure, fmt.Errorf("the payload cannot be expanded (%s), and expand.json.failure is fail", rec.Unexpanded)
	}
	if o.After != nil {
		if err := o.After(rec); err != nil {
			return transformFailure, fmt.Errorf("transforms.after: %w", err)
		}
	}
	o.embedIfTooLarge(rec, e)
	return failure{}, nil
}

// Observer counts what the pipeline does. Its methods must not block.
type Observer interface {
	TransactionRead()
	QueueFull()
	EventSkipped()
	KeyUpdated()
	ChangeIgnored(op replication.Op)
	PayloadUnexpanded(reason string)
	HeadersInvalid(problem router.HeadersProblem)
	// AggregateType returns the name under which an aggregate type is counted.
	AggregateType(name, topic string) string
}

// Config configures a Pipeline.
type Config struct {
	Options
	Tables   dbstate.Filter
	Messages replication.Prefixes
	Tracer   *otlp.Tracer // may be nil
	Observer Observer
	Log      zerolog.Logger
}

// Pipeline holds the state that outlives a session.
type Pipeline struct {
	cfg            Config
	catalog        *Catalog
	skipper        *skipper // nil if no event is to be skipped
	aggregateTypes map[string]string
	lastType       string // saves the map lookup within a run of one type

	loggedUnexpanded []schema.Unexpanded // the reasons that have been logged
}

// New returns a Pipeline. Only one of its handlers may run at a time.
func New(cfg Config, catalog *Catalog) *Pipeline {
	return &Pipeline{cfg: cfg, catalog: catalog, skipper: newSkipper(&cfg), aggregateTypes: make(map[string]string)}
}

// maxCachedTypes bounds the cache of aggregate types, which come from row data.
const maxCachedTypes = 16 << 10

// aggregateType returns the Observer's name for a type without allocating.
func (p *Pipeline) aggregateType(value []byte, topic string) string {
	if string(value) == p.lastType {
		return p.lastType
	}
	name, cached := p.aggregateTypes[string(value)]
	if !cached && len(p.aggregateTypes) < maxCachedTypes && len(value) <= schema.MaxTopicName {
		name = p.cfg.Observer.AggregateType(string(value), topic)
		p.aggregateTypes[string(value)] = name
	}
	p.lastType = name
	return name
}
