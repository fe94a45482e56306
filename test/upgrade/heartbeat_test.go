package upgrade_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// awaitResponse waits until the body of an HTTP endpoint matches a pattern.
func awaitResponse(t *testing.T, relay *proctest.Relay, path, pattern string) {
	t.Helper()
	wait.Until(t, proctest.Patience, path+" matches "+pattern, func(context.Context) error {
		if body := relay.Get(t, path); !regexp.MustCompile(pattern).MatchString(body) {
			return fmt.Errorf("got %.2000s", body)
		}
		return nil
	})
}

func heartbeatArgs(more ...string) []string {
	return append([]string{"-topic.prefix=shop", "-heartbeat.interval.ms=20", "-heartbeat.action.query=INSERT INTO beat VALUES ('leader')"}, more...)
}

func TestOnlyTheLeaderSendsHeartbeats(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"-mode=replication", "-mode=polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			d, next := newDeployment(t), current(t)
			d.Exec(t, `CREATE TABLE beat (sender text CHECK (sender = 'leader'))`)
			if mode == "-mode=polling" {
				d.setUpPolling(t, next)
			} else {
				d.setUpStreaming(t, next)
			}
			leader := d.relay(t, next, heartbeatArgs(mode, `-transforms.after=[{"type": "InsertHeader", "header": "h", "value.literal": "x"}]`)...).Streaming(t)
			standby := d.relay(t, next, heartbeatArgs(mode, "-heartbeat.action.query=INSERT INTO beat VALUES ('standby')")...).Listening(t)
			awaitResponse(t, standby, "/status", "waiting_for_slot")
			d.Exec(t, `DELETE FROM beat`)
			d.awaitTrue(t, `(SELECT count(*) FROM beat) >= 5`)

			for _, record := range kafkatest.Read(t, []string{d.bootstrap}, kafkatest.Count(3), heartbeatTopic) {
				got := fmt.Sprintf("%d %s %s %s", record.Partition, record.Key, record.Value, kafkatest.Header(record, "h"))
				if want := fmt.Sprintf("0 Struct{serverName=shop} Struct{ts_ms=%d} x", record.Timestamp.UnixMilli()); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			}
			awaitResponse(t, leader, "/metrics", `heartbeats_total\S* [1-9]`)
			// Liveness alerts rely on these two while the outbox is idle.
			awaitResponse(t, leader, "/metrics", `outbox_relay_events_total\{\S*topic="`+heartbeatTopic+`"\} [1-9]`)
			awaitResponse(t, leader, "/metrics", `outbox_relay_last_ack_timestamp_seconds\S* [1-9]`)
			awaitResponse(t, leader, "/status", `"last_ack"`)
			awaitResponse(t, standby, "/metrics", `(?s)heartbeat_action_failures_total\S* 0.*heartbeats_total\S* 0`)
			d.stop(t, standby, leader)
		})
	}
}

func TestAvroHeartbeatsRegisterTheirSchema(t *testing.T) {
	t.Parallel()
	d, registry := newDeployment(t), srfake.New()
	t.Cleanup(registry.Close)
	d.setUpStreaming(t, current(t))
	d.relay(t, current(t), heartbeatArgs("-heartbeat.action.query=", "-value.converter=avro", "-value.converter.schema.registry.url", registry.URL())...)
	record := kafkatest.Read(t, []string{d.bootstrap}, kafkatest.Count(2), heartbeatTopic)[1]
	registered, found := registry.GetSchema(heartbeatTopic+"-value", 1)
	want := binary.AppendVarint(binary.BigEndian.AppendUint32([]byte{0}, uint32(registered.ID)), record.Timestamp.UnixMilli())
	if !found || !bytes.Equal(record.Value, want) {
		t.Errorf("value = %x, want %x; schema registered: %t", record.Value, want, found)
	}
}

func TestFailingHeartbeatsDoNotDelayEvents(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.setUpStreaming(t, current(t))
	relay := d.relay(t, current(t), heartbeatArgs("-heartbeat.topic=missing")...).Streaming(t)
	awaitResponse(t, relay, "/metrics", `heartbeat_action_failures_total\S* [1-9]`)
	d.writeEvents(t)
	d.requireDeliveredOnce(t)
	d.AwaitConfirmed(t, d.slot, nil)
	d.Exec(t, `CREATE TABLE beat (sender text)`)
	d.awaitTrue(t, `EXISTS (SELECT FROM beat)`)
	relay.Stop(t)
}
