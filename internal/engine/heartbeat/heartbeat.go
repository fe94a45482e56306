// Package heartbeat implements Debezium's heartbeat.interval.ms and heartbeat.action.query.
//
// Heartbeats have their own Kafka producer and database connection, so a missing heartbeat topic or a failing query
// never delays an event. They pause while the relay is not delivering, which keeps them a valid liveness signal.
package heartbeat

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

// Service sends heartbeats. It must not share Record, Transforms or Registry with the relay.
type Service struct {
	Interval time.Duration      // 0 disables heartbeats
	Active   func() bool        // reports whether this relay is the leader and is delivering
	Acked    func(topic string) // is called for each acknowledged record

	Record     *router.Heartbeat // nil sends no records
	Transforms *router.Transforms
	Registry   *registry.Registry // nil without Avro
	Kafka      kafka.Config

	Query string // may be empty
	Dial  func(context.Context) (*pgx.Conn, error)

	Metrics Metrics
	Log     zerolog.Logger
}

// Metrics counts heartbeats.
type Metrics struct {
	sent          prometheus.Counter
	queryFailures prometheus.Counter
}

// NewMetrics registers the counters.
func NewMetrics(registerer prometheus.Registerer, slot string) Metrics {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(registerer).NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"slot": slot}})
	}
	return Metrics{
		sent:          counter("outbox_relay_heartbeats_total", "Heartbeat records that Kafka acknowledged."),
		queryFailures: counter("outbox_relay_heartbeat_action_failures_total", "Failed runs of heartbeat.action.query."),
	}
}

// Run blocks until ctx is done. Failures are logged and retried.
func (s *Service) Run(ctx context.Context) {
	if s.Interval == 0 {
		return
	}
	defer s.Registry.CloseIdleConnections()
	var workers sync.WaitGroup
	if s.Record != nil {
		workers.Go(func() { s.sendRecords(ctx) })
	}
	if s.Query != "" {
		workers.Go(func() { s.runQueries(ctx) })
	}
	workers.Wait()
}

// everyInterval calls beat after each interval in which the relay is active.
func (s *Service) everyInterval(ctx context.Context, beat func()) {
	for backoff.Sleep(ctx, s.Interval) == nil {
		if s.Active() {
			beat()
		}
	}
}

// queryTimeout keeps a query that waits for a lock from blocking the sessions queued after it.
const queryTimeout = 10 * time.Second

func (s *Service) runQueries(ctx context.Context) {
	failures := logging.NewRepeated(s.Log, "heartbeat.action.query failed", "heartbeat.action.query recovered")
	var conn *pgx.Conn
	disconnect := func() {
		pgsession.Close(conn) //nolint:errcheck // the query's result is already known
		conn = nil
	}
	defer disconnect()
	s.everyInterval(ctx, func() {
		queryCtx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		var err error
		if conn == nil {
			conn, err = s.Dial(queryCtx)
		}
		if err == nil { // The simple protocol allows several statements, as Debezium does.
			_, err = conn.PgConn().Exec(queryCtx, s.Query).ReadAll()
		}
		if err == nil {
			failures.Recovered()
		} else if ctx.Err() == nil {
			s.Metrics.queryFailures.Inc()
			failures.Failed(err, func(e *zerolog.Event) { e.Str("reason", errclass.Reason(err)) })
		}
		if conn != nil && (err != nil || conn.PgConn().TxStatus() != 'I') { // An open transaction would hold back vacuum.
			disconnect()
		}
	})
}
