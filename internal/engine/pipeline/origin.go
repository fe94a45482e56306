package pipeline

import (
	"github.com/outbox-relay/outbox-relay/internal/kafka/receipt"
)

// receiptOrigin returns what exactly-once delivery needs to recognize the current event in another process.
func (h *Handler) receiptOrigin(deadLetter bool) (origin receipt.Origin) {
	if !h.feed.Receipts {
		return origin
	}
	t := h.event.table
	if t != nil && h.feed.ReceiptOrigin != nil {
		origin = h.feed.ReceiptOrigin()
	}
	// An envelope's schema is named after an earlier event, so its inputs stand for the value.
	if deadLetter || h.record.Value == nil || !h.cfg.Router.Enveloped() {
		return origin
	}
	if t == nil {
		h.digester.Add(h.event.content)
	} else {
		for _, column := range t.envelopeColumns {
			h.digester.Add(columnText(h.event.values, column))
		}
	}
	origin.Content = h.digester.Sum()
	return origin
}
