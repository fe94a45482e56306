package show

import (
	"fmt"
	"strconv"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// timestampLayout has the precision of a Kafka record's timestamp.
const timestampLayout = "2006-01-02T15:04:05.000Z07:00"

// appendText prints a row for people, followed by an empty line.
func appendText(dst []byte, r *row) []byte {
	dst = appendPrintable(dst, []byte(r.table))
	dst = appendData(append(dst, ", id "...), r.id)
	if r.reason != nil {
		dst = appendPrintable(append(dst, "\n  cannot be sent: "...), []byte(r.reason.Error()))
		return append(dst, "\n\n"...)
	}
	record := &r.record
	dst = append(append(dst, "\n  topic      "...), record.Topic...)
	if record.Partition != router.ByKey {
		dst = strconv.AppendInt(append(dst, "\n  partition  "...), int64(record.Partition), 10)
	}
	if hasOwnTimestamp(record) {
		dst = time.UnixMilli(record.Timestamp).UTC().AppendFormat(append(dst, "\n  timestamp  "...), timestampLayout)
	}
	dst = appendData(append(dst, "\n  key        "...), record.Key)
	for _, header := range record.Headers {
		dst = appendPrintable(append(dst, "\n  header     "...), []byte(header.Key))
		dst = appendData(append(dst, ": "...), header.Value)
	}
	dst = appendData(append(dst, "\n  value      "...), record.Value)
	return append(dst, "\n\n"...)
}

// hasOwnTimestamp reports that a column has given the timestamp. Otherwise it is the time of delivery.
func hasOwnTimestamp(record *router.Record) bool {
	return !record.ClockTimestamp && record.Timestamp != kafka.NoTimestamp
}

func appendData(dst, data []byte) []byte {
	switch {
	case data == nil:
		return append(dst, "(null)"...)
	case len(data) == 0:
		return append(dst, "(empty)"...)
	}
	return appendPrintable(dst, data)
}

// appendPrintable escapes whatever could control a terminal, or hide the text around it. It leaves
// backslashes and quotes alone, which would make JSON unreadable.
func appendPrintable(dst, text []byte) []byte {
	printed := 0
	for at := 0; at < len(text); {
		if c := text[at]; ' ' <= c && c <= '~' {
			at++
			continue
		}
		character, size := utf8.DecodeRune(text[at:])
		switch {
		case size == 1:
			dst = fmt.Appendf(append(dst, text[printed:at]...), `\x%02x`, text[at])
			printed = at + size
		case !unicode.IsGraphic(character):
			dst = fmt.Appendf(append(dst, text[printed:at]...), `\u{%x}`, character)
			printed = at + size
		}
		at += size
	}
	return append(dst, text[printed:]...)
}
