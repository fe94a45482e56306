package pipeline

import (
	"errors"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/rowlimit"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
)

// failure is a kind of error that prevents an event from becoming a record.
type failure struct {
	reason string // metric label
	code   string // dead-letter header
}

var (
	rowFailure       = failure{"row", "ROW_NOT_ROUTABLE"}
	messageFailure   = failure{"message", "MESSAGE_NOT_ROUTABLE"}
	transformFailure = failure{"transform", "TRANSFORM_FAILED"}
	payloadFailure   = failure{"payload", "PAYLOAD_NOT_EXPANDABLE"}
)

// reject dead-letters the current event if that is enabled and the event itself is
// the cause. Otherwise it returns a fatal error that lists the remedies.
func (h *Handler) reject(kind failure, err error) error {
	causedByEvent := kind != rowFailure || errors.As(err, new(*router.RowError))
	if discarded := h.event.checkComplete(); discarded != nil {
		causedByEvent = false // a dead letter must hold the whole event
		err = fmt.Errorf("%w.\nThe event exceeds %s, so it cannot be dead-lettered either; "+
			"to send it, raise %s (at most 128M), %s and the memory limit",
			err, repair.Option("max.row.size"), repair.Option("max.row.size"), repair.Option("max.request.size"))
	}
	if causedByEvent && h.cfg.Errors.DeadLetters {
		refusal := &kafka.Refusal{Stage: kafka.StageRoute, Topic: h.record.Topic, Partition: -1, Reason: kind.code, Detail: err.Error()}
		h.buildDeadLetter()
		return h.enqueue(refusal)
	}
	at := h.place()
	if h.inSnapshot() {
		at = Place{}
	}
	cause := fmt.Errorf("%s cannot be relayed: %w", h.describeEvent(), err)
	return h.feed.stopAtEvent(at, kind.reason, cause, correctOption(), h.feed.eventChoices(at, h.event.id(), causedByEvent))
}

// checkComplete returns an error if a value of the event was discarded for its size.
func (e *event) checkComplete() error {
	if e.table == nil {
		return rowlimit.Check(e.content)
	}
	for _, value := range e.values {
		if err := rowlimit.Check(value.Bytes); err != nil {
			return err
		}
	}
	return nil
}

func (h *Handler) describeEvent() string {
	at, t := h.place(), h.event.table
	switch {
	case t == nil:
		return fmt.Sprintf("event %d of transaction %s", at.Row, at.LSN)
	case h.inSnapshot():
		return fmt.Sprintf("row %d of the snapshot, in %s,", h.snapshotRows, t.rel)
	case h.feed.Polled:
		return fmt.Sprintf("the row at position %s of %s", h.feed.position(at.LSN), t.rel)
	}
	return fmt.Sprintf("row %d of transaction %s in %s", at.Row, at.LSN, t.rel)
}

// buildDeadLetter replaces the record with the raw event: the content of a message,
// or a row as JSON with its key, id and event headers.
func (h *Handler) buildDeadLetter() {
	h.record = router.Record{Partition: router.ByKey, Timestamp: time.Now().UnixMilli(), ClockTimestamp: true, Headers: h.record.Headers[:0]}
	t := h.event.table
	if t == nil {
		h.record.Value = h.event.content
		return
	}
	h.rowJSON = appendRow(h.rowJSON[:0], t.rel, h.event.values)
	h.record.Key, h.record.Value = columnText(h.event.values, t.keyColumn), h.rowJSON
	if id := h.event.id(); id != nil {
		h.record.Headers = append(h.record.Headers, router.Header{Key: "id", Value: id})
	}
	_ = t.plan.AppendEventHeaders(h.event.values, &h.record) // a column that cannot be read is still in the value
}

// appendRow appends a row as a JSON object of strings and nulls. It omits unchanged
// TOAST values, which the server did not send.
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
