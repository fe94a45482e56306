package verify_test

import (
	"strings"
	"testing"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/verify"
	"github.com/outbox-relay/outbox-relay/router"
)

func textOf(t *testing.T, report *verify.Report) string {
	t.Helper()
	var text strings.Builder
	if err := report.Text(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestAuditOfRecordsWithOtherHeaders(t *testing.T) {
	t.Parallel()
	const (
		withoutRunID = "__debezium.context.taskId=0"
		withRunID    = withoutRunID + " __debezium.context.runId=1"
	)
	for name, tc := range map[string]struct {
		relay, kafka string // headers
		value        []byte // of the row
		code         int
		says         string
		resends      bool
	}{
		"Debezium 2.7":         {relay: withRunID, says: "-debezium.compatibility 3.1\n"},
		"Debezium 3.3":         {relay: withRunID, kafka: withoutRunID, says: "-debezium.compatibility 3.3\n"},
		"context turned off":   {kafka: withRunID, says: "-extended.headers.enabled"},
		"header added":         {relay: "a=1 b=2", kafka: "a=1", code: 3, says: "need no resend"},
		"header removed":       {kafka: "a=1", code: 3, says: "need no resend"},
		"header changed":       {relay: "a=2", kafka: "a=1", code: 3, says: `header "a"`, resends: true},
		"header and new value": {relay: "a=1", value: []byte("new"), code: 3, says: "value", resends: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newModel(verify.DeclaredOrder)
			row := m.insert(1)
			var expected []router.Header
			for _, pair := range strings.Fields(tc.relay) {
				key, value, _ := strings.Cut(pair, "=")
				expected = append(expected, router.Header{Key: key, Value: []byte(value)})
			}
			row.Record.Headers, row.Record.Value = append(expected, row.Record.Headers...), tc.value
			var sent []*sarama.RecordHeader
			for _, pair := range strings.Fields(tc.kafka) {
				key, value, _ := strings.Cut(pair, "=")
				sent = append(sent, header(key, value))
			}
			m.deliver(row, sent...)
			report := m.run(t, verify.Config{Full: true})
			if text := textOf(t, report); report.ExitCode != tc.code || !strings.Contains(text, tc.says) || strings.Contains(text, "-resend") != tc.resends {
				t.Errorf("exit code %d:\n%s", report.ExitCode, text)
			}
		})
	}
}

func TestAddedHeaderDoesNotHideAStaleKey(t *testing.T) {
	t.Parallel()
	m := newModel(verify.DeclaredOrder)
	m.deliver(m.insert(1), header("old", "1"))
	m.deliver(m.insert(1), header("old", "1"))
	m.deliver(m.rows[0], header(verify.ResentHeader, "true"))
	if report := m.run(t, verify.Config{Full: true}); report.Total.Stale != 1 || len(report.Repairs) != 1 {
		t.Error(textOf(t, report))
	}
}
