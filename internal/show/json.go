package show

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"strconv"
	"strings"

	"github.com/outbox-relay/outbox-relay/router"
)

// appendJSON prints a row as one object on one line. Its members always come in the same order.
func appendJSON(dst []byte, r *row) []byte {
	dst = appendValue(append(dst, `{"table":`...), []byte(r.table))
	dst = appendValue(append(dst, `,"id":`...), r.id)
	if r.reason != nil {
		dst = appendValue(append(dst, `,"error":`...), []byte(strings.ToValidUTF8(r.reason.Error(), "?")))
		return append(dst, "}\n"...)
	}
	record := &r.record
	dst = appendValue(append(dst, `,"topic":`...), []byte(record.Topic))
	if record.Partition != router.ByKey {
		dst = strconv.AppendInt(append(dst, `,"partition":`...), int64(record.Partition), 10)
	}
	if hasOwnTimestamp(record) {
		dst = strconv.AppendInt(append(dst, `,"timestamp":`...), record.Timestamp, 10)
	}
	dst = appendValue(append(dst, `,"key":`...), record.Key)
	dst = append(dst, `,"headers":[`...)
	for i, header := range record.Headers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendValue(append(dst, `{"key":`...), []byte(header.Key))
		dst = append(appendValue(append(dst, `,"value":`...), header.Value), '}')
	}
	dst = appendValue(append(dst, `],"value":`...), record.Value)
	return append(dst, "}\n"...)
}

// appendValue prints text as a string, and other bytes as an object with the member base64.
func appendValue(dst, data []byte) []byte {
	if data == nil {
		return append(dst, "null"...)
	}
	if quoted, err := jsontext.AppendQuote(dst, data); err == nil {
		return quoted
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, `{"base64":"`...), data), `"}`...)
}
