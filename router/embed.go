package router

import (
	"encoding/json"
	"slices"
	"unicode/utf8"

	"github.com/outbox-relay/outbox-relay/schema"
)

// embeddable reports whether text can be copied into a record without making that invalid JSON.
func embeddable(text []byte) bool { return utf8.Valid(text) && json.Valid(text) }

// embedded returns a value that the JSON converter writes as this text.
func embedded(text []byte) schema.Value { return schema.Value{Type: schema.TypeStruct, Bytes: text} }

// expandAroundPayload expands the fields of a logical message other than its payload, which it embeds.
func (s *settings) expandAroundPayload(content []byte) (_ *schema.Schema, _ schema.Value, ok bool) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(content, &members); err != nil || members[s.EventPayload] == nil {
		return nil, schema.Value{}, false
	}
	payload := members[s.EventPayload]
	delete(members, s.EventPayload)
	others, err := json.Marshal(members)
	if err != nil {
		return nil, schema.Value{}, false
	}
	inferred, v, why := s.message.Expand(others)
	if why != "" {
		return nil, schema.Value{}, false
	}
	opaque := &schema.Schema{Type: schema.TypeStruct, Optional: true}
	inferred.Fields = append(inferred.Fields, schema.Field{Name: s.EventPayload, Schema: opaque})
	v.Items = append(v.Items, embedded(payload))
	return inferred, v, true
}

// hasTextPayload reports whether a logical message's payload is a string, which is then treated like a row's text column.
func (s *settings) hasTextPayload(message *schema.Schema) bool {
	return slices.ContainsFunc(message.Fields, func(f schema.Field) bool {
		return f.Name == s.EventPayload && f.Schema.Type == schema.TypeString
	})
}
