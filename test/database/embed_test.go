package database_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

var embedOptions = []string{
	"-table.expand.json.payload", "-expand.json.failure=embed", "-value.converter=json", "-value.converter.schemas.enable=false",
}

// sparsePayload has a quadratic expansion, because each element gets the fields of all the others.
func sparsePayload(elements int) string {
	items := make([]string, elements)
	for i := range items {
		items[i] = fmt.Sprintf(`{"stock": {"sku_%d": 1}}`, 10000+i)
	}
	return `{"items": [` + strings.Join(items, ", ") + `]}`
}

func TestEmbedSendsAPayloadWhoseExpansionIsTooLarge(t *testing.T) {
	t.Parallel()
	const emit = `SELECT pg_logical_emit_message(true, 'outbox',
		'{"id": "' || $1 || '", "aggregatetype": "all", "aggregateid": "k", "type": "T", "payload": ' || $2 || '}')`
	for name, c := range map[string]struct {
		elements int
		option   string
		value    string
	}{
		"default limit": {300, "-max.request.size=1048576", "%s"},
		"small limit":   {30, "-max.request.size=5000", "%s"},
		"envelope":      {300, "-table.fields.additional.placement=type:envelope", `{"payload":%s,"type":"T"}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, payload := newRig(t, outboxTable), sparsePayload(c.elements)
			quoted, err := json.Marshal(payload)
			if err != nil {
				t.Fatal(err)
			}
			options := append([]string{c.option, "-message.prefix.include.list=outbox"}, embedOptions...)
			p := r.stream(t, options...)
			r.db.Exec(t, `INSERT INTO outbox VALUES ('row', 'all', 'k', 'T', $1)`, payload)
			r.db.Exec(t, `ALTER PUBLICATION outbox_relay SET (publish = 'insert, update')`)
			r.db.Exec(t, `UPDATE outbox SET id = 'rekeyed'`)
			r.db.Exec(t, emit, "object", payload)
			r.db.Exec(t, emit, "string", string(quoted))
			r.db.Exec(t, `TRUNCATE outbox`)
			r.db.Exec(t, `INSERT INTO outbox VALUES ('audited', 'all', 'k', 'T', $1)`, payload)
			for i, record := range r.records(t, "row", "rekeyed", "object", "string", "audited") {
				if string(record.Value) != fmt.Sprintf(c.value, payload) {
					t.Errorf("record %d is not the payload: %.200s", i, record.Value)
				}
			}
			p.Stop(t)
			r.launch(t, append(options, "-verify=true")...).MustEnd(t, 0)
		})
	}
}

// The key grows by one byte from event to event, so that the expanded record crosses max.request.size.
func TestEmbedKeepsEveryExpansionThatFits(t *testing.T) {
	t.Parallel()
	const events = 1000
	for _, transform := range []string{
		`{"type": "DropHeaders", "headers": "type"}`,
		`{"type": "InsertHeader", "header": "region", "value.literal": "north"}`,
	} {
		deliver := func(options ...string) (expanded, embedded int) {
			r, payload := newRig(t, outboxTable), sparsePayload(10)
			options = append(options, "-max.request.size=2600", "-table.fields.additional.placement=type:header",
				"-transforms.after=["+transform+"]", "-topic.creation.enable", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=dead")
			p := r.stream(t, options...)
			r.db.Exec(t, `INSERT INTO outbox SELECT 1000 + n, 'all', repeat('k', n), 'T', $1 FROM generate_series(1, $2) n`, payload, events)
			r.insert(t, "last")
			for _, record := range r.records(t, "last") {
				if value := string(record.Value); value == payload {
					embedded++
				} else if strings.Contains(value, "null") {
					expanded++
				}
			}
			p.Stop(t)
			return expanded, embedded
		}
		fitting, _ := deliver(append(embedOptions, "-expand.json.failure=pass")...)
		if fitting == 0 || fitting == events {
			t.Fatalf("%d of %d expansions fit, so the limit is not tested", fitting, events)
		}
		if expanded, embedded := deliver(embedOptions...); expanded != fitting || embedded != events-fitting {
			t.Errorf("%s: %d expanded and %d embedded, want %d and %d", transform, expanded, embedded, fitting, events-fitting)
		}
	}
}
