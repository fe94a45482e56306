package relay_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema"
)

func TestUnexpandedPayloadIsLoggedOnceForEachReason(t *testing.T) {
	t.Parallel()
	r := newRig(t, laxTable)
	r.router.ExpandJSONPayload, r.router.RouteTombstoneOnEmptyPayload = true, true
	r.router.ValueConverter.Name = "json"
	run := r.start(t)
	run.streaming(t)
	r.db.Exec(t, `INSERT INTO outbox VALUES ('expanded', 'all', 'k', 'T', '{}'), ('tombstone', 'all', 'k', 'T', ''),
		('mixed', 'all', 'k', 'T', '{"a": [10, 10.5]}'), ('invalid', 'all', 'k', 'T', '{'), ('again', 'all', 'k', 'T', '{"a": [1, "x"]}')`)
	r.records(t, r.topic, 5)
	run.stop(t)
	log := run.log.String()
	if n := strings.Count(log, "payload cannot be expanded"); n != 2 {
		t.Errorf("%d warnings, want 2:\n%s", n, log)
	}
	for _, want := range []string{`not_uniform.*"id":"mixed".*-expand.json.failure embed`, `not_json.*"id":"invalid"`} {
		if !regexp.MustCompile(want).MatchString(log) {
			t.Errorf("no line matches %s:\n%s", want, log)
		}
	}
}

func TestAdviceForCollidingFieldNames(t *testing.T) {
	t.Parallel()
	r := newRig(t, laxTable)
	r.router.ExpandJSONPayload, r.router.ValueConverter = true, schema.Converter{Name: "json"}
	deliver := func(mode string, count int) (value, log string) {
		r.router.FieldNameAdjustment = mode
		r.relay.Routing = r.router
		run := r.start(t)
		run.streaming(t)
		r.db.Exec(t, `INSERT INTO outbox VALUES ($1, 'all', 'k', 'T', '{"+1": 3, "-1": 1}')`, mode)
		records := r.records(t, r.topic, count)
		run.stop(t)
		return string(records[count-1].Value), run.log.String()
	}
	if _, log := deliver("avro", 1); !strings.Contains(log, "-field.name.adjustment.mode avro_unicode") {
		t.Errorf("the warning does not name the option that helps:\n%s", log)
	}
	if value, _ := deliver("avro_unicode", 2); value != `{"_u002b1":3,"_u002d1":1}` {
		t.Errorf("got %s, want both fields", value)
	}
}
