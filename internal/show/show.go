// Package show prints the Kafka records that outbox rows become, for -show. It only reads the outbox tables.
package show

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Format is the value of show.format.
type Format string

// The formats.
const (
	Text Format = "text"
	JSON Format = "json"
)

// Config says which rows to read and how to route them.
type Config struct {
	Replication start.Config // Selection.Where is the condition
	Routing     *pipeline.Options
	Registry    *registry.Registry // nil without Avro; it is not contacted
	Format      Format
}

// Counts is the result of Run.
type Counts struct {
	Rows       int
	Unsendable int
}

// row is what is printed for one outbox row.
type row struct {
	table  string
	id     []byte
	record router.Record // with readable Avro
	reason error         // why the row cannot be sent; record is empty then
}

// bufferSize keeps the number of writes small beside the work for the rows.
const bufferSize = 64 << 10

// Run prints the rows as of one moment, in the order of a snapshot.
func Run(ctx context.Context, cfg Config, out io.Writer) (Counts, error) {
	snapshot, err := start.Again(ctx, cfg.Replication)
	if err != nil {
		return Counts{}, err
	}
	defer snapshot.Close()
	p := &printer{routing: cfg.Routing, out: bufio.NewWriterSize(out, bufferSize), appendRow: appendText}
	if cfg.Format == JSON {
		p.appendRow = appendJSON
	}
	if cfg.Registry != nil {
		p.keys, p.values = cfg.Registry.Views()
	}
	err = snapshot.Run(ctx, p)
	if flushErr := p.out.Flush(); flushErr != nil {
		err = fmt.Errorf("print the records: %w", flushErr)
	}
	return p.Counts, err
}

// printer is the replication.Handler that prints a snapshot's rows. A snapshot calls no other methods.
type printer struct {
	replication.Handler
	Counts
	routing      *pipeline.Options
	keys, values *registry.View
	out          *bufio.Writer
	appendRow    func(dst []byte, r *row) []byte

	router   *pipeline.RowRouter
	idColumn int
	current  row
	line     []byte
}

func (p *printer) Relation(rel *schema.Relation) (_ bool, err error) {
	if p.router, err = p.routing.NewRowRouter(rel); err != nil {
		return false, errclass.Configuration.Problem(repair.ReasonTableColumns, "%w", err)
	}
	p.current.table, p.idColumn = rel.String(), rel.Index(p.router.IDColumn().Name)
	return true, nil
}

func (p *printer) Insert(_ *schema.Relation, values []schema.Datum) error {
	r := &p.current
	r.id = values[p.idColumn].Bytes
	var record *router.Record
	if record, r.reason = p.router.Record(values); r.reason != nil {
		p.Unsendable++
	} else {
		r.record = *record
		r.record.Key = readable(p.keys, record.Key, record.KeySchema)
		r.record.Value = readable(p.values, record.Value, record.ValueSchema)
	}
	p.Rows++
	p.line = p.appendRow(p.line[:0], r)
	_, err := p.out.Write(p.line)
	return err
}

// readable decodes Avro, and leaves all other data as it is.
func readable(view *registry.View, data []byte, of *schema.Registered) []byte {
	if data == nil || of == nil {
		return data
	}
	return view.Readable(data, of.Text)
}

func (*printer) Begin(replication.Begin) error   { return nil }
func (*printer) Commit(replication.Commit) error { return nil }
func (*printer) Flush()                          {}
