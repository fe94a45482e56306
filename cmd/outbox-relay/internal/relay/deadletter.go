package relay

import (
	"errors"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Errors says what becomes of events that cannot be relayed.
type Errors struct {
	DeadLetters    bool // errors.tolerance=all: rows that cannot be routed go to the producer's dead-letter topic
	FailUnexpanded bool // a JSON payload that cannot be expanded is such an event
	Skip           Skip
}

// fault is why no record can be made of an event.
type fault struct {
	reason string // of the problem, for metrics
	code   string // in a dead letter
}

var (
	faultRow       = fault{"row", "ROW_NOT_ROUTABLE"}
	faultMessage   = fault{"message", "MESSAGE_NOT_ROUTABLE"}
	faultTransform = fault{"transform", "TRANSFORM_FAILED"}
	faultPayload   = fault{"payload", "PAYLOAD_NOT_EXPANDABLE"}
)

// origin is what the record at hand is made of: a row, or a message's content.
type origin struct {
	target  *target
	values  []schema.Datum
	content []byte
}

// id is that of a row; nil if it has none, as a message has of which no record can be made.
func (o *origin) id() []byte {
	if o.target == nil {
		return nil
	}
	return text(o.values, o.target.idAt)
}

// skips answers whether the event at hand is given up by hand.
func (h *handler) skips(id []byte) bool {
	if !h.skip.takes(h.place(), id) {
		return false
	}
	h.row++
	return true
}

// place is that of the event at hand.
func (h *handler) place() Place { return Place{h.txn.CommitLSN, h.row + 1} }

// deadLetter is called for an event of which no record can be made. It goes to the
// dead-letter topic, if there is one and it is the event that is at fault; otherwise
// the relay stops, and says what of which row cannot be relayed, and the way out.
func (h *handler) deadLetter(f fault, err error) error {
	way := tolerate
	if f == faultRow && !errors.As(err, new(*router.RowError)) {
		way = "" // the row is not at fault
	} else if h.cfg.Errors.DeadLetters {
		topic := h.rec.Topic
		h.writeRow()
		return h.add(&h.rec, &kafka.Refusal{Stage: kafka.StageRoute, Topic: topic, Partition: -1, Reason: f.code, Detail: err.Error()})
	}
	at := h.place()
	what := fmt.Sprintf("event %d of transaction %s", at.Row, at.LSN)
	switch {
	case h.snapshot != nil:
		what = fmt.Sprintf("row %d of the snapshot, in %s,", h.snapshot.rows+1, h.from.target.rel)
		at = Place{}
	case h.from.target != nil:
		what = fmt.Sprintf("row %d of transaction %s in %s", at.Row, at.LSN, h.from.target.rel)
	}
	return refuse(replication.Human.Problem(f.reason, "%s cannot be relayed: %w%s", what, err, wayOut(way, h.slot, at, h.from.id())))
}

// writeRow makes a record of the event itself, for the dead-letter topic: its id
// and key as far as there are any, and the whole row as JSON.
func (h *handler) writeRow() {
	t := h.from.target
	h.rec = router.Record{Partition: router.ByKey, Timestamp: time.Now().UnixMilli(), Headers: h.rec.Headers[:0]}
	if t == nil {
		h.rec.Value = h.from.content
		return
	}
	h.json = appendRow(h.json[:0], t.rel, h.from.values)
	h.rec.Value, h.rec.Key = h.json, text(h.from.values, t.keyAt)
	if id := h.from.id(); id != nil {
		h.rec.Headers = append(h.rec.Headers, router.Header{Key: "id", Value: id})
	}
}

// text is a column's value as PostgreSQL writes it, or nil.
func text(values []schema.Datum, at int) []byte {
	if values[at].Kind != schema.Text {
		return nil
	}
	return values[at].Bytes
}

// unexpanded counts a payload that is sent as text although it should have been
// expanded, and refuses it where that is wanted.
func (h *handler) unexpanded() error {
	why := string(h.rec.Unexpanded)
	h.cfg.Metrics.unexpanded.WithLabelValues(why).Inc()
	if !h.cfg.Errors.FailUnexpanded {
		return nil
	}
	return fmt.Errorf("the payload cannot be expanded (%s), and expand.json.failure is fail", why)
}

// appendRow appends a row as a JSON object: each column with its value as PostgreSQL
// writes it, or null. A value that the server did not send is left out.
func appendRow(dst []byte, rel *schema.Relation, values []schema.Datum) []byte {
	dst = append(dst, '{')
	first := len(dst)
	for i := range values {
		if values[i].Kind == schema.Unchanged {
			continue
		}
		if len(dst) > first {
			dst = append(dst, ',')
		}
		dst = append(schema.AppendJSONString(dst, []byte(rel.Columns[i].Name)), ':')
		if values[i].Kind == schema.Null {
			dst = append(dst, "null"...)
		} else {
			dst = schema.AppendJSONString(dst, values[i].Bytes)
		}
	}
	return append(dst, '}')
}
