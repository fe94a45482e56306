package runbook_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

const (
	deletingWriters = "Writers that delete their rows"
	draining        = "Draining the slot"
)

// deletingConfig has writers that delete their rows, and the options that the manual gives them.
func deletingConfig(t *testing.T) deployment.Config {
	t.Helper()
	return deployment.Config{DeleteRows: true, Options: strings.Fields(findSection(t, deletingWriters).blocks[0].text)}
}

// forBothWriters runs a test with each kind of writer, in the setup that the manual recommends for it.
func forBothWriters(t *testing.T, test func(*testing.T, deployment.Config)) {
	t.Parallel()
	for name, config := range map[string]deployment.Config{
		"rows are kept":    {Options: []string{"slot.recover=true"}},
		"rows are deleted": deletingConfig(t),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, config)
		})
	}
}

// newWriterOperator starts the relay, and the writers as soon as the manual allows it.
func newWriterOperator(t *testing.T, config deployment.Config) *operator {
	t.Helper()
	o := &operator{Deployment: deployment.Recommended(t, config), t: t}
	o.relay = o.Relay().Streaming(t)
	o.begin()
	if !config.DeleteRows {
		o.awaitCheckpoint()
	}
	return o
}

func testLostSlotOfDeletingWriters(t *testing.T, _ *section) {
	for name, lose := range map[string]func(*deployment.Deployment){
		"dropped":     (*deployment.Deployment).DropSlot,
		"invalidated": (*deployment.Deployment).InvalidateSlot,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newWriterOperator(t, deletingConfig(t))
			since := time.Now()
			o.AwaitDelivery()
			o.Outage(func() { lose(o.Deployment) })
			o.relay.MustEnd(t, exitOperator)

			o.StopWriting()
			options := printed.Options(t, o.relay.LastError(t))
			page, err := os.ReadFile("../../docs/recovery.md")
			o.must(err)
			requireWords(t, o.find(string(page), `(?s)# `+deletingWriters+`\n.*?\n#`), "once with `"+strings.Join(options, " ")+"`")
			o.relay = o.Relay(options...).Streaming(t)
			o.StartWriting()
			o.WriteAgain(since)
			o.RequireArrived()
		})
	}
}

func testDrain(t *testing.T, s *section) {
	config := deletingConfig(t)
	config.FakeKafka = true
	o := newWriterOperator(t, config)
	o.pending = s.blocks
	o.relay.Stop(t)
	o.AwaitWrites()
	o.StopWriting()
	o.requireDrainWaits()
	o.relay = o.Relay().Streaming(t)
	o.next()
	o.relay.Kill(t)
	o.requireArrivedAlready()
}

// requireDrainWaits requires that the commands are still waiting after a few rounds.
func (o *operator) requireDrainWaits() {
	o.t.Helper()
	const waiting = 42
	rounds := `n=0; sleep() { command sleep "$1"; ((++n < 3)) || exit 42; }` + "\n"
	if output, code := o.Shell(rounds + findSection(o.t, draining).blocks[0].text); code != waiting {
		o.t.Fatalf("exit code %d with undelivered events:\n%s", code, output)
	}
}

// requireArrivedAlready requires every event in Kafka, in order, without any further help of a relay.
func (o *operator) requireArrivedAlready() {
	o.t.Helper()
	o.must(o.Consumer.ReadAll(o.Context()))
	o.must(judge.Judge(o.Committed(), o.Consumer.Records()).AtLeastOnce())
}
