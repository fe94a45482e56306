// Package brokers_test runs the relay against the oldest Kafka releases that it supports, and
// the last of 3.x, and has it create topics on clusters of three brokers. It downloads and starts
// each of them, so only make brokers runs it.
package brokers_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	envEnable = "OUTBOX_TEST_BROKERS"
	relay     = "outbox-relay -config outbox-relay.conf "
	tooOld    = "before 3.6"
)

func TestMain(m *testing.M) { os.Exit(proctest.WithShared(m).Run()) }

func TestReleases(t *testing.T) {
	needBrokers(t)
	for version, transactions := range map[string]bool{"2.1.1": false, "3.6.1": true, "3.9.1": true} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			cluster := kafkatest.New(t, kafkaserver.Config{Version: version})
			d := deployment.New(t, deployment.Config{Kafka: cluster, Options: []string{"compression.type=zstd"}}).RecordSlot()
			d.Exec(`GRANT SELECT ON outbox TO outbox_relay`)
			d.CreateSlot()

			report := d.MustShell(relay + "-check -transactional.id relay")
			if strings.Contains(report, tooOld) == transactions {
				t.Errorf("exactly-once is supported: %v, but -check says:\n%s", transactions, report)
			}
			if strings.Contains(report, "3.6.0 can reject") != (version == "3.6.1") {
				t.Errorf("only Kafka 3.6 needs the warning about compression:\n%s", report)
			}

			if transactions {
				if err := deliverAcrossCrashes(t, d, "-transactional.id", "relay").ExactlyOnce(); err != nil {
					t.Fatal(err)
				}
			}
			if err := deliverAcrossCrashes(t, d, "-transactional.id=").AtLeastOnce(); err != nil {
				t.Fatal(err)
			}
			t.Log(d.MustShell(relay + "-verify true"))
			createsTopicsAndDeadLetters(t, d)
		})
	}
}

func deliverAcrossCrashes(t *testing.T, d *deployment.Deployment, args ...string) judge.Report {
	t.Helper()
	p := d.Relay(args...).Streaming(t)
	d.StartWriting()
	for range 2 {
		d.AwaitDelivery()
		p.Kill(t)
		p = d.Relay(args...).Streaming(t)
	}
	defer p.Stop(t)
	return d.Judge()
}

// createsTopicsAndDeadLetters leaves the numbers of partitions and replicas to the broker.
func createsTopicsAndDeadLetters(t *testing.T, d *deployment.Deployment) {
	t.Helper()
	const deadLetters = "dead"
	options := []string{"-topic.creation.enable", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + deadLetters}
	d.MustShell(relay + "-check " + strings.Join(options, " "))
	p := d.Relay(options...).Streaming(t)
	defer p.Stop(t)
	for _, event := range []struct {
		topic string
		bytes int
	}{{deadLetters, 2 << 20}, {load.Topic("new"), 1}} {
		id := deployment.Query[string](d, fmt.Sprintf(`INSERT INTO outbox
			VALUES (gen_random_uuid(), 'new', 'key', 'Created', to_jsonb(repeat('x', %d))) RETURNING id::text`, event.bytes))
		if err := d.Read(event.topic).WaitFor(d.Context(), []judge.Committed{{ID: id}}); err != nil {
			t.Fatalf("topic %s: %v", event.topic, err)
		}
	}
}
