package pipeline

import (
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// embedIfTooLarge gives a record its event's own JSON if expand.json.failure is embed, and only the expansion makes
// the record too large. It runs after the transforms, because those add and drop headers, and an expansion that fits
// must keep its bytes.
func (o *Options) embedIfTooLarge(rec *router.Record, e *event) {
	if !o.Routing.Embed || o.fits(rec) {
		return
	}
	embedded := *rec
	var err error
	// If this does not help, the producer rejects the expanded record and reports that.
	if embedded.Value, err = o.embeddedValue(e); err == nil && o.fits(&embedded) {
		rec.Value = embedded.Value
	}
}

func (o *Options) fits(rec *router.Record) bool {
	return kafka.Fits(kafka.RecordSize(rec), o.MaxRequestSize)
}

// embeddedValue routes an event again, with a router that expands no payload.
func (o *Options) embeddedValue(e *event) ([]byte, error) {
	routing := o.Routing
	if e.table != nil {
		routing = e.table.routing
	}
	routing.EmbedAll = true
	embedding, err := router.New(routing)
	if err != nil {
		return nil, err
	}
	var rec router.Record
	if e.table == nil {
		err = embedding.RouteMessage(e.content, 0, &rec)
		return rec.Value, err
	}
	plan, err := embedding.Bind(e.table.rel)
	if err != nil {
		return nil, err
	}
	err = plan.Route(e.values, 0, &rec)
	return rec.Value, err
}
