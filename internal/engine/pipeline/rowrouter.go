package pipeline

import (
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
)

// RowRouter turns the rows of one table into records as a Handler does, without queueing them.
type RowRouter struct {
	options *Options
	table   *table
	nowMs   int64
	record  router.Record
	lossy   router.Record
}

// NewRowRouter plans the routing of a table.
func (o *Options) NewRowRouter(rel *schema.Relation) (*RowRouter, error) {
	t, err := o.bindTable(rel)
	if err != nil {
		return nil, err
	}
	return &RowRouter{options: o, table: t, nowMs: time.Now().UnixMilli()}, nil
}

// IDColumn returns the column that becomes the record's id header.
func (r *RowRouter) IDColumn() *schema.Column { return &r.table.rel.Columns[r.table.idColumn] }

// KeyColumn returns the column that becomes the record's key.
func (r *RowRouter) KeyColumn() *schema.Column { return &r.table.rel.Columns[r.table.keyColumn] }

// Route returns the text of a row's id and key, and its record, which is nil if a Handler would
// reject the row. All three are valid until the next call.
func (r *RowRouter) Route(values []schema.Datum) (id, key []byte, rec *router.Record) {
	t := r.table
	values = t.project(values, &t.newRow)
	id, key = columnText(values, t.idColumn), columnText(values, t.keyColumn)
	rec, _ = r.route(values, &r.record)
	return id, key, rec
}

// Record returns a row's record, which is valid until the next call, or why a Handler or the producer would reject the row.
func (r *RowRouter) Record(values []schema.Datum) (*router.Record, error) {
	rec, err := r.route(r.table.project(values, &r.table.newRow), &r.record)
	if err != nil {
		return nil, err
	}
	if !r.options.fits(rec) {
		return nil, fmt.Errorf("the record has %d bytes, which with its batch exceeds max.request.size of %d", kafka.RecordSize(rec), r.options.MaxRequestSize)
	}
	return rec, schema.CheckTopicName(rec.Topic)
}

// Lossy returns the record that Debezium sends for a row of which it replaces a value, or else nil. The record is valid
// until the next call.
func (r *RowRouter) Lossy(values []schema.Datum) *router.Record {
	replaced := r.table.plan.LossyRow(r.table.project(values, &r.table.newRow))
	if replaced == nil {
		return nil
	}
	rec, _ := r.route(replaced, &r.lossy) // a row that cannot be routed has no such record
	return rec
}

func (r *RowRouter) route(projected []schema.Datum, rec *router.Record) (*router.Record, error) {
	if err := r.table.plan.Route(projected, r.nowMs, rec); err != nil {
		return nil, err
	}
	if _, err := r.options.postprocess(rec, &event{table: r.table, values: projected}); err != nil {
		return nil, err
	}
	return rec, nil
}

// DeadLetter returns the key and value that a Handler sends to the dead-letter topic if it rejects
// the row. They are valid until the next call.
func (r *RowRouter) DeadLetter(values []schema.Datum) *router.Record {
	t := r.table
	values = t.project(values, &t.newRow)
	return &router.Record{Key: columnText(values, t.keyColumn), Value: appendRow(nil, t.rel, values)}
}
