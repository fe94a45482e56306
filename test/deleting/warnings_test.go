package deleting_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

const startupWarning = "polling and slot recovery miss the events of writers that delete their rows"

// Debezium's table has no position column and no progress row, so only the statistics can tell.
func TestWarnsBeforePollingOrRecovery(t *testing.T) {
	t.Parallel()
	for _, option := range []string{"-mode=polling", "-slot.recover"} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			withBothWriters(t, func(t *testing.T, deletes bool) {
				r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true, DeleteRows: deletes}).RecordSlot(), t: t}
				r.stream("-slot.create")
				r.StartWriting()
				r.RequireDelivered()
				if deletes {
					r.awaitStatistics()
				}
				r.stop()
				before := r.run(0, "-check")
				setup, check := r.SetUp(option), r.run(0, option, "-check")
				r.relay = r.Relay(option).Streaming(t)
				if !deletes {
					requireInOrder(t, before, "if every writer keeps its rows", "-slot.recover")
					requireNone(t, before+setup+check+r.relay.Stderr(), evidence)
					return
				}
				requireNoAdviceToRecover(t, before)
				for _, output := range []string{setup, check, r.awaitError(startupWarning)} {
					requireInOrder(t, output, evidence, "keep its rows", "-slot.recover=false")
				}
				requireNone(t, check, "delivery survives")
			})
		})
	}
}

var adviceToRecover = regexp.MustCompile(`-slot\.recover(\s|$)|without -slot\.recover=false|[Tt]urn (it|slot recovery) on|SET doubt`)

func requireNoAdviceToRecover(t *testing.T, output string) {
	t.Helper()
	if advice := adviceToRecover.FindString(output); advice != "" {
		t.Errorf("%q is in:\n%s", advice, output)
	}
}

// alerting matches the samples that would keep an alert on.
var alerting = regexp.MustCompile(`(?m)^outbox_relay_(slot_recoverable\{.*\} 0|ready\{.*\} 0|(open_dead_letters|mode_switch_pending|slot_created_total)\{.*\} [1-9].*)$`)

func TestDocumentedSetupIsQuiet(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(*testing.T) *rig{
		"from the start": func(t *testing.T) *rig {
			r := setUp(t, true, noRecovery)
			requireNoAdviceToRecover(t, r.run(0, "-check")) // before any statistics
			r.stream()
			r.StartWriting()
			return r
		},
		"after the default setup": func(t *testing.T) *rig {
			r := setUp(t, true)
			r.runWithRecovery()
			requireInOrder(t, r.awaitError("slot recovery would fail"), "If a writer always deletes its rows", "follow the link",
				"once no writer deletes its rows", "SET doubt = NULL", "docs/recovery.md#writers-that-delete-their-rows")
			return r
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := begin(t)
			r.awaitStatistics()
			r.stop()
			requireNoAdviceToRecover(t, r.SetUp("-slot.recover=false")+r.run(0, "-slot.recover=false", "-check"))
			r.stream("-slot.recover=false")
			r.RequireDelivered()
			r.relay.AwaitReady(t)
			if samples := alerting.FindAllString(r.relay.Get(t, "/metrics"), -1); samples != nil {
				t.Errorf("an alert stays on for %q", samples)
			}
			requireNone(t, r.relay.Stderr(), `"level":"warn"`, `"level":"error"`)
		})
	}
}

func TestAuditAndResendAdmitDeletedRows(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes)
		r.Exec(r.InsertSQL()) // a leftover row, so only the deletion that the relay observes is evidence
		r.runWithRecovery()
		r.RequireDelivered()
		for _, args := range [][]string{{"-verify", "true"}, {"-verify", "true", "-verify.format", "json"}, {"-resend", "true", "-resend.confirm"}} {
			if output := r.run(0, args...); strings.Contains(output, evidence) != deletes {
				t.Errorf("%q printed:\n%s", args, output)
			}
		}
	})
}

// Without slot recovery, only the statistics suggest such a writer, and a guess must not change the exit code.
func TestEveryResendReportsDeadLetterWithoutRow(t *testing.T) {
	t.Parallel()
	for option, code := range map[string]int{"slot.recover=true": exitOperator, noRecovery: 0} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			topic := kafkatest.UniquePrefix(t) + "dead"
			options := []string{option, "errors.tolerance=all", "errors.deadletterqueue.topic.name=" + topic, "errors.deadletterqueue.topic.replication.factor=1"}
			r := &rig{Deployment: deployment.Recommended(t, deployment.Config{DeleteRows: true, Options: options}), t: t, deletes: true}
			if option == noRecovery {
				r.stream()
				r.StartWriting()
			} else {
				r.runWithRecovery()
			}
			r.Exec(`INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ('no topic', 'k', 'Changed', '{}'); DELETE FROM outbox`)
			r.RequireDelivered()
			r.awaitStatistics()
			for range 2 {
				output := r.run(code, "-resend", "dead-letters", "-resend.confirm")
				requireInOrder(t, output, "exists only in the dead-letter topic "+topic, "remain undelivered: 1")
			}
		})
	}
}

func TestCheckNamesTheOptionThatKeepsRecoveryOff(t *testing.T) {
	t.Parallel()
	r := setUp(t, false, noRecovery)
	r.stream()
	r.StartWriting()
	r.SetUp("-slot.recover")
	requireInOrder(t, r.run(0, "-check"), "-slot.recover=false turns it off", "Remove that option if every writer keeps its rows")

	r.stop()
	r.MustShell(`sed -i /^slot.recover=/d outbox.conf`)
	r.stream()
	r.Await(`SELECT checkpoint_at IS NOT NULL AND done > 0 FROM outbox_relay WHERE name = 'outbox_relay'`)
	r.Outage(r.DropSlot)
	r.RequireDelivered()
}
