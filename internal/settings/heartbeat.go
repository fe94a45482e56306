package settings

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/heartbeat"
	"github.com/outbox-relay/outbox-relay/internal/engine/relay"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

type heartbeatSettings struct {
	service     heartbeat.Service
	sendRecords bool
	topicPrefix string
	topic       string
	ignored     []error // why settings have no effect
}

func (h *heartbeatSettings) declare(g *options.Group) {
	g.Duration(&h.service.Interval, "heartbeat.interval.ms", 0, "interval between Debezium heartbeats; 0 disables them. They are not needed to release WAL",
		options.AtLeast(time.Duration(0)))
	g.String(&h.service.Query, "heartbeat.action.query", "", "`SQL` to run at each heartbeat; it must not write an outbox table",
		options.Redacted(heartbeat.RedactQuery), options.Verbatim())
	g.Bool(&h.sendRecords, "heartbeat.records.enable", true, "send a record at each heartbeat; false only runs heartbeat.action.query")
	g.String(&h.topicPrefix, "topic.heartbeat.prefix", heartbeat.DefaultTopicPrefix, "`prefix` of the heartbeat topic, followed by a dot and topic.prefix",
		options.NotEmpty())
	g.String(&h.topic, "heartbeat.topic", "", "full `name` of the heartbeat topic; overrides topic.heartbeat.prefix")
}

// checkHeartbeat needs the converters that checkRouter completes. Unusable heartbeat settings are an error, except in a
// Debezium configuration: the relay needs no heartbeats, so they must not keep a connector's file from working.
func (s *Settings) checkHeartbeat(set *options.Set) error {
	h := &s.heartbeat
	var errs []error
	reject := func(option string, err error) {
		err = fmt.Errorf("%s: %w", option, err)
		if s.imported.supplied(set, option) || h.service.Interval == 0 {
			h.ignored = append(h.ignored, err)
		} else {
			errs = append(errs, err)
		}
	}
	if err := s.checkHeartbeatQuery(); err != nil {
		h.service.Query = ""
		reject("heartbeat.action.query", err)
	}
	if h.service.Interval > 0 && h.sendRecords {
		var err error
		if h.service.Record, err = s.newHeartbeatRecord(); err != nil {
			reject("heartbeat.interval.ms", fmt.Errorf("%w; fix that, or set %s",
				err, repair.Setting("heartbeat.records.enable", "false")))
		}
	}
	return errors.Join(errs...)
}

func (s *Settings) checkHeartbeatQuery() error {
	service := &s.heartbeat.service
	if service.Query != "" && service.Interval == 0 {
		return errors.New("it only runs if heartbeat.interval.ms is set")
	}
	for _, table := range heartbeat.WrittenTables(service.Query) {
		if mayBeOutbox(&s.Relay.Replication.Tables, table) {
			return fmt.Errorf("it writes the outbox table %q, so each heartbeat would create or change an event; use a separate table", table.Table)
		}
	}
	return nil
}

// mayBeOutbox looks for an unqualified table in public and in each schema that table.include.list spells out.
func mayBeOutbox(tables *dbstate.Filter, name dbstate.Name) bool {
	if name.Schema != "" {
		return tables.Match(name.Schema, name.Table)
	}
	for _, pattern := range options.SplitList(tables.IncludeTables.String()) {
		prefix, _, _ := strings.Cut(pattern, ".")
		prefix = strings.TrimSuffix(prefix, `\`)
		if prefix != "" && prefix == regexp.QuoteMeta(prefix) && tables.Match(prefix, name.Table) {
			return true
		}
	}
	return tables.Match("public", name.Table)
}

func (s *Settings) newHeartbeatRecord() (*router.Heartbeat, error) {
	if s.Router.TopicPrefix == "" {
		return nil, errors.New("heartbeat records need topic.prefix for their key")
	}
	topic := heartbeat.Topic(s.heartbeat.topic, s.heartbeat.topicPrefix, s.Router.TopicPrefix)
	if err := schema.CheckTopicName(topic); err != nil {
		return nil, fmt.Errorf("invalid heartbeat topic: %w", err)
	}
	return router.NewHeartbeat(s.Router, topic)
}

func (s *Settings) NewHeartbeatService(feed *relay.Relay, registerer prometheus.Registerer, log zerolog.Logger) (*heartbeat.Service, error) {
	for _, err := range s.heartbeat.ignored {
		log.Warn().Err(err).Msg("heartbeat setting ignored")
	}
	database := s.Connection()
	service := s.heartbeat.service
	service.Active = func() bool {
		status := feed.Status()
		return status.Ready && status.State == health.PhaseStreaming
	}
	service.Acked = feed.HeartbeatAcked
	service.Kafka, service.Dial, service.Log = s.Kafka, database.Dial, log
	service.Kafka.Brokers = s.brokers
	service.Metrics = heartbeat.NewMetrics(registerer, database.Slot)

	unregistered := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "heartbeat_schema_requests_total"}, []string{"result"})
	var registryErr, transformsErr error
	service.Registry, registryErr = s.registry(log, unregistered)
	service.Transforms, transformsErr = s.transforms()
	return &service, errors.Join(registryErr, transformsErr)
}

// supplied reports whether the option's effective value was derived from a Debezium configuration.
func (i *imported) supplied(set *options.Set, name string) bool {
	for _, flag := range i.result.Flags {
		if flag.Name == name && flag.Source == set.Source(name) {
			return true
		}
	}
	return false
}
