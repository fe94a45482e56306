package pipeline

import (
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/loglimit"
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/router"
)

// warnings limits the log lines about records that are sent, but may not be what the application intended.
type warnings struct {
	headers   loglimit.Limiter
	backdated loglimit.Limiter
}

// backdatedAge is the age from which a record's timestamp is worth a warning. Kafka's default retention is seven
// days, but a topic's can be much shorter, and the relay may lack the permission to read it.
const backdatedAge = 24 * time.Hour

func (h *Handler) warnAboutRecord() {
	if h.record.Unexpanded != "" {
		h.warnAboutUnexpanded(h.record.Unexpanded)
	}
	if h.record.HeadersProblem != 0 {
		h.warnAboutHeaders(h.record.HeadersProblem)
	}
	if t := h.event.table; t != nil && t.unsentHeaders >= 0 && len(h.event.values[t.unsentHeaders].Bytes) > len("{}") {
		t.unsentHeaders = -1 // once per table and session
		h.cfg.Log.Warn().Str("table", t.name).Msg("the column headers has values that are not sent; " +
			"to send them as Kafka headers, set " + repair.Setting("table.field.event.headers", "headers"))
	}
	if now := h.clock.millis; h.record.Timestamp < now-backdatedAge.Milliseconds() {
		h.warnAboutTimestamp(time.UnixMilli(now))
	}
}

func (h *Handler) warnAboutHeaders(problem router.HeadersProblem) {
	h.cfg.Observer.HeadersInvalid(problem)
	if !h.warnings.headers.Allow(time.Now()) {
		return
	}
	message := "the table.field.event.headers column is not a JSON object of at most 256 members; " +
		"the event is sent with the column's text in the header __outbox_relay.invalid_headers"
	if problem == router.HeadersReservedName {
		message = "a member of the table.field.event.headers column has an empty name or the name of one of the relay's headers; " +
			"the event is sent without that member"
	}
	h.cfg.Log.Warn().Stringer("reason", problem).Str("topic", h.record.Topic).Str("id", h.loggedID()).Msg(message)
}

func (h *Handler) warnAboutTimestamp(now time.Time) {
	if h.warnings.backdated.Allow(now) {
		h.cfg.Log.Warn().Str("topic", h.record.Topic).Str("id", h.loggedID()).Time("record_timestamp", time.UnixMilli(h.record.Timestamp).UTC()).
			Msg("record timestamp is more than a day old; Kafka measures retention from it and may delete the event before it is consumed. " +
				"Raise the topic's retention.ms, set its message.timestamp.type to LogAppendTime, or unset table.field.event.timestamp")
	}
}

// loggedID returns the start of the record's id, which is row data of any length.
func (h *Handler) loggedID() string {
	id := h.LastID()
	return id[:min(len(id), maxSuggestedID)]
}
