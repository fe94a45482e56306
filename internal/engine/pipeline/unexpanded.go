package pipeline

import (
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/schema"
)

// warnAboutUnexpanded logs the first event that is sent unexpanded for each reason. A consumer that expects an object
// cannot read such an event.
func (h *Handler) warnAboutUnexpanded(reason schema.Unexpanded) {
	isTombstone := h.record.Value == nil
	isStructuredMessage := h.event.table == nil && reason == schema.NotText // its payload was expanded with the message
	if isTombstone || isStructuredMessage || slices.Contains(h.loggedUnexpanded, reason) {
		return
	}
	h.loggedUnexpanded = append(h.loggedUnexpanded, reason)
	h.cfg.Log.Warn().Stringer("reason", reason).Str("topic", h.record.Topic).Str("id", h.loggedID()).
		Msg("payload cannot be expanded: " + explainUnexpanded(reason) +
			". Further events with this reason are only counted, in outbox_relay_unexpanded_payloads_total")
}

// explainUnexpanded returns the cause, the effect and the remedy.
func explainUnexpanded(reason schema.Unexpanded) string {
	embed := "set " + repair.Setting("expand.json.failure", "embed") + ", which requires the json converter without schemas"
	switch reason {
	case schema.NotText:
		return "its column is not json, jsonb or text, so it is sent unchanged. Change the column's type, or unset " +
			repair.Option("table.expand.json.payload")
	case schema.NotObject:
		return "it does not begin with {, so it is sent as a string. Write a JSON object, or, to send other JSON as it is, " + embed
	case schema.NotJSON:
		return "it is invalid JSON or exceeds the parser's limits, so it is sent as a string. Correct the application that writes it, or set " +
			repair.Setting("expand.json.failure", "fail") + " to reject such events"
	default:
		return "no schema fits it, as with prices of 10 and 10.5 in one array, so it is sent as a string. To send it as JSON, " + embed
	}
}
