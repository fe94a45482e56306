package outboxrelay_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	outboxrelay "github.com/outbox-relay/outbox-relay"
	"github.com/outbox-relay/outbox-relay/test/harness/embedded"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// snapshotRows exceed the relay's queue and the socket buffers.
const snapshotRows = 2000

// snapshotShop has rows from before its setup.
func snapshotShop(t *testing.T, mode string) *shop {
	t.Helper()
	s := newShop(t, pgtest.NewDB(t), "mode", mode, "snapshot.mode", "initial", "max.queue.size", "10")
	s.db.Exec(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), 'Order', i::text, 'Placed', to_jsonb(repeat('x', 8000)) FROM generate_series(1, $1::int) i`, snapshotRows)
	s.config.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	if err := outboxrelay.Setup(t.Context(), s.config, ""); err != nil {
		t.Fatal(err)
	}
	return s
}

// withoutKafka returns a configuration whose broker is unreachable until connect is called.
func (s *shop) withoutKafka(t *testing.T) (config outboxrelay.Config, connect func()) {
	proxy := faultproxy.New(t, "")
	config = s.config
	config.Brokers = []string{proxy.Addr()}
	return config, func() { proxy.Forward(s.config.Brokers[0]) }
}

func (s *shop) awaitSnapshotOpenFor(t *testing.T, interval string) {
	t.Helper()
	s.await(t, `EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name LIKE 'outbox-relay%'
		AND query = '-- heartbeat' AND clock_timestamp() - xact_start > '`+interval+`')`)
}

// requireSnapshotOnce requires each row once and in order, followed by an event that it writes.
func (s *shop) requireSnapshotOnce(t *testing.T) {
	t.Helper()
	kafkatest.Read(t, s.config.Brokers, kafkatest.Count(snapshotRows), topic)
	s.write(t, fmt.Sprint(snapshotRows+1))
	for i, record := range kafkatest.Read(t, s.config.Brokers, kafkatest.Count(snapshotRows+1), topic) {
		if string(record.Key) != fmt.Sprint(i+1) {
			t.Fatalf("record %d has the key %s", i+1, record.Key)
		}
	}
}

func TestSnapshotWaitsForKafkaLongerThanTheServersLimits(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			s := snapshotShop(t, mode)
			config, connect := s.withoutKafka(t)
			embedded.Start(t, config)
			s.awaitSnapshotOpenFor(t, "15s")
			connect()
			s.requireSnapshotOnce(t)
		})
	}
}

func TestRelayThatStallsDuringASnapshotGivesWay(t *testing.T) {
	t.Parallel()
	s := snapshotShop(t, "replication")
	config, connect := s.withoutKafka(t)
	var proxy *faultproxy.Proxy
	proxy, config.DatabaseURL = faultproxy.Before(t, s.db.DSN)
	var noticed atomic.Bool
	config.Logger = slog.New(slog.NewTextHandler(onLog(func(line string) {
		noticed.CompareAndSwap(false, strings.Contains(line, "lost the connection to PostgreSQL that holds the snapshot's lock"))
	}), nil))
	embedded.Start(t, config)
	s.awaitSnapshotOpenFor(t, "0s")
	proxy.SetBoth(faultproxy.Faults{Stall: true})
	defer proxy.Heal()

	embedded.Start(t, s.config)
	kafkatest.Read(t, s.config.Brokers, kafkatest.Count(1), topic)
	connect() // for the rows that the former leader has queued
	kafkatest.Read(t, s.config.Brokers, kafkatest.Count(snapshotRows), topic)
	proxy.Heal()
	wait.Until(t, embedded.Timeout, "the former leader logs the cause", func(context.Context) error {
		if !noticed.Load() {
			return errors.New("it has not")
		}
		return nil
	})
	s.requireSnapshotOnce(t)
}
