package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const unreachableMessage = "PostgreSQL is unreachable or not responding"

// inBothModes runs a test on the recommended setup. No relay is running yet.
func inBothModes(t *testing.T, test func(t *testing.T, d *deployment.Deployment, mode string)) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"mode=" + mode}}), mode)
		})
	}
}

// relayBehindProxy starts a relay with its own path to PostgreSQL.
func relayBehindProxy(t *testing.T, d *deployment.Deployment, args ...string) (*proctest.Relay, *faultproxy.Proxy) {
	t.Helper()
	proxy := faultproxy.New(t, fmt.Sprintf("127.0.0.1:%d", d.Server.Port()))
	return d.Relay(append(args, "-database.url", "postgres://outbox_relay@"+proxy.Addr()+"/postgres?sslmode=disable")...).Listening(t), proxy
}

// awaitMode waits until a first start is over. In replication mode, it begins with polling.
func awaitMode(t *testing.T, relay *proctest.Relay, mode string) {
	t.Helper()
	if mode == "replication" {
		relay.Await(t, relay.Await(t, 0, "mode changed").N, "streaming")
	}
	relay.AwaitReady(t)
}

func awaitUnavailable(t *testing.T, relay *proctest.Relay, path, text string) {
	t.Helper()
	wait.Until(t, deployment.Timeout, path+" names "+text, func(ctx context.Context) error {
		code, body, err := procs.Get(ctx, relay.Addr, path)
		if err == nil && (code != http.StatusServiceUnavailable || !strings.Contains(string(body), text)) {
			err = fmt.Errorf("status %d: %s", code, body)
		}
		return err
	})
}

// countRecords returns how often Kafka has an event.
func countRecords(t *testing.T, d *deployment.Deployment, id string) (count int) {
	t.Helper()
	if err := d.Consumer.ReadAll(d.Context()); err != nil {
		t.Fatal(err)
	}
	for _, record := range d.Consumer.Records() {
		if record.ID == id {
			count++
		}
	}
	return count
}

// The server keeps its default wal_sender_timeout of a minute.
func TestRelaysThatLosePostgreSQL(t *testing.T) {
	inBothModes(t, func(t *testing.T, d *deployment.Deployment, mode string) {
		leader, leaderPath := relayBehindProxy(t, d, "-retry.backoff.ms=20", "-retry.backoff.max.ms=20")
		awaitMode(t, leader, mode)
		d.StartWriting()
		d.AwaitDelivery()
		cutOff, cutOffPath := relayBehindProxy(t, d)
		standby := d.Relay().Listening(t)
		for _, relay := range []*proctest.Relay{cutOff, standby} {
			if _, err := procs.WaitStatus(d.Context(), relay.Addr, "/availablez", http.StatusOK); err != nil {
				t.Fatal(err)
			}
		}

		// The leader keeps retrying one event until it loses the lead. If it went on after that, Kafka would get two copies.
		d.StopWriting()
		d.AwaitDelivery()
		leader.AwaitUnacked(t, 0)
		acceptRecords := d.RejectRecords()
		retried := deployment.Query[string](d, d.InsertSQL()+` RETURNING id::text`)
		leader.AwaitUnacked(t, 1)
		d.StartWriting()

		for _, path := range []*faultproxy.Proxy{leaderPath, cutOffPath} {
			path.SetBoth(faultproxy.Faults{Stall: true})
		}
		leader.AwaitRed(t, deployment.Timeout)
		wait.Until(t, 45*time.Second, "the standby is ready", func(ctx context.Context) error {
			if status, err := leader.Status(ctx); err == nil && status.Ready {
				t.Fatal("the leader is ready again during the partition")
			}
			status, err := standby.Status(ctx)
			if err == nil && status.State == "streaming" {
				acceptRecords()
			}
			if err == nil && !status.Ready {
				err = errors.New(status.State)
			}
			return err
		})
		d.AwaitDelivery()
		if copies := countRecords(t, d, retried); copies != 1 {
			t.Fatalf("Kafka has %d copies of the event that the former leader was retrying, want only the new leader's", copies)
		}
		leader.Await(t, 0, unreachableMessage)
		awaitUnavailable(t, cutOff, "/availablez", "PostgreSQL")
		cutOff.Await(t, 0, unreachableMessage)
		if status, err := leader.Status(d.Context()); err != nil || status.Ready {
			t.Errorf("the former leader's status is %+v: %v", status, err)
		}
		d.RequireDelivered()
	})
}

func TestUnavailableSynchronousStandby(t *testing.T) {
	inBothModes(t, func(t *testing.T, d *deployment.Deployment, mode string) {
		relay := d.Relay().Listening(t)
		awaitMode(t, relay, mode)
		d.StartWriting()
		d.AwaitDelivery()
		mark := relay.Mark()

		d.Exec(`ALTER SYSTEM SET synchronous_standby_names = 'absent'`)
		d.Exec(`SELECT pg_reload_conf()`)
		awaitUnavailable(t, relay, "/readyz", "synchronous_standby_names = 'absent'")
		if _, err := relay.WaitLog(d.Context(), mark, procs.Contains("synchronous_standby_names = 'absent'")); err != nil {
			t.Fatal(err)
		}
		if mode == "replication" {
			wait.Until(t, deployment.Timeout, "a held event counts as the oldest", func(context.Context) error {
				if status := relay.Get(t, "/status"); !strings.Contains(status, `"oldest"`) {
					return errors.New(status)
				}
				return nil
			})
		}
		if err := d.Consumer.ReadAll(d.Context()); err != nil {
			t.Fatal(err)
		}
		if _, sent := d.Consumer.Count(); sent > len(d.Committed()) {
			t.Errorf("Kafka has %d events, and only %d are visible", sent, len(d.Committed()))
		}

		d.Exec(`ALTER SYSTEM RESET synchronous_standby_names`)
		d.Exec(`SELECT pg_reload_conf()`)
		relay.AwaitReady(t)
		if err := d.Judge().ExactlyOnce(); err != nil {
			t.Error(err)
		}
	})
}
