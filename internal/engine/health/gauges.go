package health

import (
	"cmp"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
)

// gauge is a metric without labels that is computed from a Status.
type gauge struct {
	desc  *prometheus.Desc
	value func(*Status) float64
}

// unknown omits a gauge. One that kept its last value would look healthy during an outage.
var unknown = math.NaN()

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(metricPrefix+name, help, labels, nil)
}

var gauges = []gauge{
	{
		describe("ready", "1 if /readyz returns 200."),
		func(s *Status) float64 { return boolValue(s.Ready) },
	},
	{
		describe("available", "1 if /availablez returns 200, as it also does on a standby that can take over."),
		func(s *Status) float64 { return boolValue(s.Available) },
	},
	{
		describe("unacked_events", "Events read and not acknowledged."),
		func(s *Status) float64 { return float64(s.Unacked.Events) },
	},
	{
		describe("unacked_bytes", "Memory used by the unacknowledged events."),
		func(s *Status) float64 { return float64(s.Unacked.Bytes) },
	},
	{
		describe("unacked_limit_bytes", "Limit of unacked_bytes: max.queue.size.in.bytes."),
		func(s *Status) float64 { return float64(s.Unacked.LimitBytes) },
	},
	{
		describe("oldest_unacked_age_seconds", "Time since the commit of the oldest unacknowledged event."),
		func(s *Status) float64 { return s.age(s.Unacked.Oldest).Seconds() },
	},
	{
		describe("last_received_timestamp_seconds", "Time of the last message from PostgreSQL."),
		func(s *Status) float64 { return timestamp(s.LastReceived) },
	},
	{
		describe("last_ack_timestamp_seconds", "Time of the last acknowledgement of an event or a heartbeat."),
		func(s *Status) float64 { return timestamp(s.Kafka.LastAck) },
	},
	{
		describe("retry_failures", "Consecutive failures of the Kafka requests that are being retried."),
		func(s *Status) float64 { return float64(s.Kafka.Failures) },
	},
	{
		describe("retrying_since_timestamp_seconds", "Time of the first of the consecutive Kafka failures."),
		func(s *Status) float64 { return timestamp(s.Kafka.RetryingSince) },
	},
	{
		describe("open_dead_letters", "Dead letters that were neither resent nor deleted (polling or slot.recover); approximate above 200."),
		openDeadLetters,
	},
	{
		describe("mode_switch_pending", "1 while the mode in effect differs from -mode."),
		func(s *Status) float64 { return boolValue(s.Switch != nil) },
	},
	{
		describe("received_lag_bytes", "WAL written and not yet received."),
		fromLag(func(l *source.Lag) int64 { return l.ReceivedBytes }),
	},
	{
		describe("confirmed_lag_bytes", "WAL written and not yet confirmed."),
		fromLag(func(l *source.Lag) int64 { return l.ConfirmedBytes }),
	},
	{
		describe("slot_retained_bytes", "WAL retained by the slot, including an unused slot in polling mode."),
		fromSlot(func(u source.SlotUsage) int64 { return u.RetainedBytes }),
	},
	{
		describe("slot_catalog_xmin_age", "Age in transactions of the slot's catalog_xmin, which holds back vacuum."),
		fromSlot(func(u source.SlotUsage) int64 { return u.XminAge }),
	},
	{
		describe("slot_safe_wal_bytes", "WAL that can be written before the slot may be invalidated; -1 without max_slot_wal_keep_size."),
		safeWALBytes,
	},
	{
		describe("slot_sampled_timestamp_seconds", "Time of the last successful query for the slot."),
		func(s *Status) float64 { return timestamp(s.Catalog.SampledAt) },
	},
	{
		describe("checkpoint_age_seconds", "Time since the recovery checkpoint covered every committed event; a recovery duplicates about that much (slot.recover)."),
		checkpointAge,
	},
	{
		describe("slot_recoverable", "1 if the loss of the slot could be recovered now (slot.recover)."),
		recoverable,
	},
	{
		describe("last_recovery_timestamp_seconds", "Time at which this process last started a slot recovery."),
		func(s *Status) float64 { return timestamp(recovery(s).LastStarted) },
	},
	{
		describe("polling_ready_events", "Approximate backlog in the outbox tables (polling mode)."),
		fromPolling(func(p *source.Polling) int64 { return p.Ready }),
	},
	{
		describe("polling_open_gaps", "Missing positions whose transactions may still commit (polling mode)."),
		fromPolling(func(p *source.Polling) int64 { return p.Gaps }),
	},
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func timestamp(t time.Time) float64 {
	if t.IsZero() {
		return unknown
	}
	return float64(t.UnixMilli()) / 1e3
}

func fromLag(field func(*source.Lag) int64) func(*Status) float64 {
	return func(s *Status) float64 {
		if s.Lag == nil {
			return unknown
		}
		return float64(field(s.Lag))
	}
}

func fromSlot(field func(source.SlotUsage) int64) func(*Status) float64 {
	return func(s *Status) float64 {
		switch {
		case s.Lag != nil:
			return float64(field(source.SlotUsage{RetainedBytes: s.Lag.RetainedBytes, XminAge: s.Lag.XminAge}))
		case s.UnusedSlot != nil:
			return float64(field(*s.UnusedSlot))
		}
		return unknown
	}
}

func fromPolling(field func(*source.Polling) int64) func(*Status) float64 {
	return func(s *Status) float64 {
		if s.Polling == nil || s.Polling.Error != "" || s.Catalog.Tables != "" {
			return unknown
		}
		return float64(field(s.Polling))
	}
}

func recovery(s *Status) *source.Recovery { return cmp.Or(s.Recovery, &source.Recovery{}) }

func checkpointAge(s *Status) float64 {
	if at := recovery(s).CheckpointAt; !at.IsZero() {
		return s.age(at).Seconds()
	}
	return unknown
}

func recoverable(s *Status) float64 {
	r := recovery(s)
	if r.Problem == "" && r.CheckpointAt.IsZero() {
		return unknown
	}
	return boolValue(r.Problem == "")
}

func safeWALBytes(s *Status) float64 {
	switch {
	case s.Lag == nil:
		return unknown
	case s.Catalog.SafeBytes == nil:
		return -1
	}
	return float64(*s.Catalog.SafeBytes)
}
