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
	h.cfg.Log.Warn().Str("reason", string(reason)).Str("topic", h.record.Topic).Str("id", h.loggedID()).
		Msg("payload cannot be expanded: " + h.cfg.explainUnexpanded(reason) +
			". Further events with this reason are only counted, in outbox_relay_unexpanded_payloads_total")
}

// explainUnexpanded returns the cause, the effect and the remedy.
func (o *Options) explainUnexpanded(reason schema.Unexpanded) string {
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
	}
	const mixedTypes = "no schema fits it, as with prices of 10 and 10.5 in one array"
	remedy := "To send it as JSON, " + embed
	if o.Routing.ValueConverter.Name == "avro" {
		remedy = "Give the values of each field one type"
	}
	if o.Routing.FieldNameAdjustment != "avro" {
		return mixedTypes + ", so it is sent as a string. " + remedy
	}
	return "two of its fields get the same name, as +1 and -1 do, or " + mixedTypes + ", so it is sent as a string. For colliding names, set " +
		repair.Setting("field.name.adjustment.mode", "avro_unicode") + ", which also spells other renamed fields differently; " +
		"otherwise see docs/compatibility.md#expanded-json"
}
