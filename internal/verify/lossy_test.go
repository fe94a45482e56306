package verify_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/verify"
)

func TestAuditExplainsAReplacedValue(t *testing.T) {
	t.Parallel()
	const explanation = "replaced a value of the row"
	for name, test := range map[string]struct {
		inKafka   []byte
		different int
		explained bool
	}{
		"the row's NULL":       {},
		"the column's default": {inKafka: []byte("{}"), different: 1, explained: true},
		"another value":        {inKafka: []byte("[]"), different: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newModel(verify.DeclaredOrder)
			row := m.insert(1)
			lossy := *row.Record
			lossy.Value = []byte("{}")
			m.rows[0].Lossy = &lossy
			m.deliver(row)
			m.log[0].Value = test.inKafka
			report := m.run(t, verify.Config{Full: true})
			text := textOf(t, report)
			resends := test.different > 0 && !test.explained
			if report.Total.Missing != 0 || report.Total.Different != test.different ||
				strings.Contains(text, explanation) != test.explained || strings.Contains(text, "-resend") != resends {
				t.Error(text)
			}
		})
	}
}
