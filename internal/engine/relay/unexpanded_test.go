package relay_test

import (
	"regexp"
	"strings"
	"testing"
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
