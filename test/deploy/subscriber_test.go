package deploy_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/promtest"
)

// The outbox has its subscriber throughout, and gets a second unlisted reader after half an hour. The other table is not exempted.
const subscriberCases = `
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'outbox_pruner_unnamed_slots{job="outbox-pruner", table="public.outbox"}', values: "1x30 2x30" }
      - { series: 'outbox_pruner_unnamed_slots{job="outbox-pruner", table="billing.outbox"}', values: "1x60" }
    promql_expr_test:
      - expr: count by (table) (ALERTS{alertname="OutboxPrunerSlotUnnamed", alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - { labels: '{table="billing.outbox"}', value: 1 }
      - expr: count by (table) (ALERTS{alertname="OutboxPrunerSlotUnnamed", alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - { labels: '{table="billing.outbox"}', value: 1 }
          - { labels: '{table="public.outbox"}', value: 1 }
`

func TestRunbookExemptsAHealthySubscriberFromItsAlert(t *testing.T) {
	t.Parallel()
	promtool := promtest.Tool(t, "promtool")
	exemption := regexp.MustCompile(`unless on .*\n.*outbox_pruner_unnamed_slots.*`).FindString(read(t, "docs/runbook.md"))
	expression := regexp.MustCompile(`expr: .*outbox_pruner_unnamed_slots.*`)
	rules := expression.ReplaceAllString(read(t, alertsFile), "$0 "+strings.ReplaceAll(exemption, "\n", ""))

	dir := t.TempDir()
	for name, text := range map[string]string{"alerts.yml": rules, "cases.yml": subscriberCases} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out := runIn(t, dir, nil, promtool, "test", "rules", "cases.yml"); !strings.Contains(out, "SUCCESS") {
		t.Errorf("promtool says\n%s", out)
	}
}
