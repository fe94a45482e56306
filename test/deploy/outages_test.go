package deploy_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/promtest"
)

// outage is a scenario for promtool, with a sample every 15 seconds for an hour.
type outage struct {
	series map[string]string // in promtool's notation
	from   int               // the minute from which exactly these alerts fire, without interruption
	firing []string          // each as its name, then its namespace and service if it has them
}

// target returns the series of a relay that is scraped while up is 1.
func target(labels, up, ready string) map[string]string {
	labels = `job="outbox-relay",` + labels
	series := map[string]string{"up{" + labels + "}": up}
	for _, name := range []string{"outbox_relay_ready", "outbox_relay_slot_sampled_timestamp_seconds"} {
		series[name+"{"+labels+`,slot="outbox_relay"}`] = ready
	}
	return series
}

// member returns the series of a relay that is either ready or a standby, and passes /availablez while available is 1.
func member(instance, up, ready, standby, available string) map[string]string {
	labels := fmt.Sprintf("instance=%q", instance)
	own := `job="outbox-relay",slot="outbox_relay",` + labels
	return join(target(labels, up, ready), map[string]string{
		"outbox_relay_phase{" + own + `,phase="waiting_for_slot"}`: standby,
		"outbox_relay_available{" + own + "}":                      available,
	})
}

func join(all ...map[string]string) map[string]string {
	joined := map[string]string{}
	for _, series := range all {
		maps.Copy(joined, series)
	}
	return joined
}

func outages() map[string]outage {
	const (
		always  = "1x240"
		never   = "0x240"
		fails   = "1x20 0x220"
		ends    = "1x20 stale"
		billing = `namespace="billing",instance="b"`
		slot    = `job="outbox-relay",namespace="shop",instance="a",slot="outbox_relay"`
		pruner  = `job="outbox-pruner",namespace="shop",instance="p"`
		cronJob = `{namespace="shop",cronjob="shop-outbox-pruner"}`
		daysAgo = "-200000x240"
	)
	shop := target(`namespace="shop",instance="a"`, always, always)
	withShop := func(series map[string]string) map[string]string { return join(shop, series) }
	luckyScrapes := func(value, absent string) string { return "1x20" + strings.Repeat(" "+absent+" "+value, 40) }
	return map[string]outage{
		"healthy deployments, one with a standby": {
			series: join(shop, target(billing, always, always), target(`namespace="billing",instance="c"`, always, never), map[string]string{
				`outbox_relay_phase{job="outbox-relay",namespace="billing",instance="c",slot="outbox_relay",phase="waiting_for_slot"}`: always,
				`outbox_relay_mode_switch_pending{job="outbox-relay",namespace="billing",instance="c",slot="outbox_relay"}`:            always,
				"up{" + pruner + "}":                                            always,
				"outbox_pruner_build_info{" + pruner + "}":                      always,
				"outbox_relay_pruner_last_pass_timestamp_seconds{" + slot + "}": "-80000x240",
				"kube_cronjob_created" + cronJob:                                daysAgo,
				"kube_cronjob_status_last_successful_time" + cronJob:            "-80000x240",
			}),
		},
		"a restart of one minute": {series: target(billing, "1x20 0x3 1x220", "1x20 stale _x3 1x220")},
		"a rollout": {
			series: join(target(billing, ends, ends), target(`namespace="billing",instance="c"`, "_x19 1x221", "_x19 0 0 1x219")),
		},
		"a rollout of a leader and a standby": {
			series: join(
				member("a", "1x24 stale", "1x22 0 0 stale", "0x24 stale", "1x22 0 0 stale"),
				member("b", ends, "0x20 stale", ends, ends),
				member("c", "_x18 1x222", "_x18 0x5 1x216", "_x18 0 1x4 0x216", "_x18 0 0 1x3 0 1x215"),
				member("d", "_x21 1x219", "_x21 0x219", "_x21 0 1x218", "_x21 0 0 1x217")),
		},
		"a handover during two minutes without Kafka": {
			series: join(
				member("a", always, fails, "0x22 1x218", "1x20 0x8 1x211"),
				member("b", always, "0x22 1x218", "1x22 0x218", "1x21 0 1x218")),
		},
		"a standby cannot take over": {
			series: join(member("a", always, always, never, always), member("b", always, never, always, fails)),
			from:   17,
			firing: []string{"OutboxRelayDegraded"},
		},
		"a standby is available for single scrapes": {
			series: join(member("a", always, always, never, always), member("b", always, never, always, luckyScrapes("1", "0x9"))),
			from:   18,
			firing: []string{"OutboxRelayDegraded"},
		},
		"one deployment stops": {
			series: withShop(target(billing, fails, ends)),
			from:   9,
			firing: []string{"OutboxRelayDown billing", "OutboxRelayGone billing"},
		},
		"one deployment loses its pods": {
			series: withShop(target(billing, ends, ends)),
			from:   9,
			firing: []string{"OutboxRelayGone billing"},
		},
		"one of two releases in a namespace is not ready": {
			series: join(
				target(`namespace="apps",service="shop",instance="a"`, always, always),
				target(`namespace="apps",service="billing",instance="b"`, always, fails)),
			from:   11,
			firing: []string{"OutboxRelayNotReady apps billing"},
		},
		"one of two embedded relays is not ready": {
			series: join(
				target(`namespace="apps",instance="a",database="db/shop"`, always, always),
				target(`namespace="apps",instance="a",database="db/billing"`, always, fails)),
			from:   16,
			firing: []string{"OutboxRelayNotReady apps"},
		},
		"two deployments have the same labels": {
			series: join(target(`instance="a"`, always, always), target(`instance="b"`, always, always)),
			from:   16,
			firing: []string{"OutboxRelayLabelsAmbiguous"},
		},
		"one of two deployments with the same labels stops": {
			series: join(target(`instance="a"`, always, always), target(`instance="b"`, fails, ends)),
			from:   17,
			firing: []string{"OutboxRelayDegraded"},
		},
		"one of two deployments with the same labels is not ready": {
			series: join(target(`instance="a"`, always, always), target(`instance="b"`, always, fails)),
			from:   17,
			firing: []string{"OutboxRelayDegraded"},
		},
		"one of two deployments with the same labels waits behind a bulk job": {
			series: join(member("a", always, always, never, always), member("b", always, fails, never, always)),
			from:   17,
			firing: []string{"OutboxRelayDegraded"},
		},
		"a crash loop with lucky scrapes": {
			series: withShop(target(billing, luckyScrapes("1", "0x9"), luckyScrapes("1", "stale _x9"))),
			from:   9,
			firing: []string{"OutboxRelayDown billing", "OutboxRelayGone billing"},
		},
		"a crash loop at the longest backoff": {
			series: withShop(map[string]string{
				`kube_pod_container_status_restarts_total{namespace="billing",pod="b",container="outbox-relay"}`: "0x20 1x20 2x20 3x20 4x20 " +
					"5x20 6x20 7x20 8x20 9x20 10x20 11x20",
			}),
			from:   17,
			firing: []string{"OutboxRelayRestarting billing"},
		},
		"a relay is ready for single scrapes": {
			series: withShop(target(billing, always, luckyScrapes("1", "0x9"))),
			from:   11,
			firing: []string{"OutboxRelayNotReady billing"},
		},
		"single scrapes of a late relay fail": {
			series: withShop(map[string]string{"outbox_relay_oldest_unacked_age_seconds{" + slot + "}": strings.Repeat("600x10 stale ", 20) + "600"}),
			from:   6,
			firing: []string{"OutboxRelayLate shop"},
		},
		"a relay stays in polling mode": {
			series: withShop(map[string]string{"outbox_relay_mode_switch_pending{" + slot + "}": always}),
			from:   31,
			firing: []string{"OutboxRelayModeSwitchPending shop"},
		},
		"a pruner freezes": {
			series: withShop(map[string]string{"up{" + pruner + "}": fails, "outbox_pruner_build_info{" + pruner + "}": ends}),
			from:   19,
			firing: []string{"OutboxPrunerDown shop"},
		},
		"a pruner's target disappears": {
			series: withShop(map[string]string{"up{" + pruner + "}": ends, "outbox_pruner_build_info{" + pruner + "}": ends}),
			from:   20,
			firing: []string{"OutboxPrunerDown shop"},
		},
		"a pruner's timer is stopped": {
			series: withShop(map[string]string{"outbox_relay_pruner_last_pass_timestamp_seconds{" + slot + "}": daysAgo}),
			from:   16,
			firing: []string{"OutboxPrunerOverdue shop"},
		},
		"a pruner's CronJob has never succeeded": {
			series: withShop(map[string]string{"kube_cronjob_created" + cronJob: daysAgo}),
			from:   16,
			firing: []string{"OutboxPrunerOverdue shop"},
		},
		"a pruner's CronJob no longer succeeds": {
			series: withShop(map[string]string{
				"kube_cronjob_created" + cronJob:                     "-900000x240",
				"kube_cronjob_status_last_successful_time" + cronJob: daysAgo,
			}),
			from:   16,
			firing: []string{"OutboxPrunerOverdue shop"},
		},
	}
}

// promtoolTest returns a test that counts in how many evaluations, one every 30 seconds, each alert was firing.
func (o outage) promtoolTest(name string) string {
	const end = 40 // minutes
	var b strings.Builder
	fmt.Fprintf(&b, "  - name: %q\n    interval: 15s\n    input_series:\n", name)
	for _, series := range slices.Sorted(maps.Keys(o.series)) {
		fmt.Fprintf(&b, "      - {series: %q, values: %q}\n", series, o.series[series])
	}
	// The window starts between two evaluations, because versions of Prometheus differ in whether they include its start.
	expr := fmt.Sprintf(`sum by (alertname, namespace, service) (count_over_time(ALERTS{alertstate="firing"}[%ds]))`, (end-o.from)*60+1)
	fmt.Fprintf(&b, "    promql_expr_test:\n      - expr: %q\n        eval_time: %dm\n        exp_samples:\n", expr, end)
	for _, alert := range o.firing {
		var labels []string
		for i, value := range strings.Fields(alert) {
			labels = append(labels, fmt.Sprintf("%s=%q", []string{"alertname", "namespace", "service"}[i], value))
		}
		fmt.Fprintf(&b, "          - {labels: %q, value: %d}\n", "{"+strings.Join(labels, ",")+"}", (end-o.from)*2+1)
	}
	return b.String()
}

// Every deployment here has the default slot name.
func TestEachOutageRaisesAnAlertUntilItEnds(t *testing.T) {
	t.Parallel()
	promtool := promtest.Tool(t, "promtool")
	rules, err := filepath.Abs(filepath.Join(root, alertsFile))
	if err != nil {
		t.Fatal(err)
	}
	for name, scenario := range outages() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text := fmt.Sprintf("rule_files: [%q]\nevaluation_interval: 30s\ntests:\n%s", rules, scenario.promtoolTest(name))
			runIn(t, root, nil, promtool, "test", "rules", writeFile(t, filepath.Join(t.TempDir(), "test.yml"), text))
		})
	}
}
