package health

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

var (
	phaseDesc   = describe("phase", "1 for the current phase of the relay.", "phase")
	modeDesc    = describe("mode", "1 for the mode in effect: replication or polling.", "mode")
	slotDesc    = describe("slot_state", "1 for the current state of the slot (replication mode).", "state")
	waitingDesc = describe("waiting_events", "Events read and not acknowledged.", "topic", "aggregate_type")
	oldestDesc  = describe("oldest_waiting_age_seconds", "Time since the commit of the oldest unacknowledged event.", "topic", "aggregate_type")
)

// RegisterGauges registers the metrics that are computed from a Status at each scrape.
func RegisterGauges(reg prometheus.Registerer, slot string, status func() Status) {
	withSlot(reg, slot).MustRegister(&collector{status: status})
}

type collector struct {
	status func() Status
}

func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	for _, g := range gauges {
		ch <- g.desc
	}
	for _, desc := range []*prometheus.Desc{phaseDesc, modeDesc, slotDesc, waitingDesc, oldestDesc} {
		ch <- desc
	}
}

func (c *collector) Collect(ch chan<- prometheus.Metric) {
	s := c.status()
	for _, g := range gauges {
		emit(ch, g.desc, g.value(&s))
	}
	emitEnum(ch, phaseDesc, s.State, PhaseConnecting, PhaseWaitingForSlot, PhaseSnapshot, PhaseStreaming, PhaseBackingOff, PhaseStopping, PhaseEnded)
	emitEnum(ch, modeDesc, s.Mode, progress.Streams, progress.Polls)
	emitEnum(ch, slotDesc, s.Catalog.Slot, source.LabelActive, source.LabelInactive, source.LabelLost, source.LabelMissing)
	for group, waiting := range s.waiting {
		emit(ch, waitingDesc, float64(waiting.Records), group.Topic, group.AggregateType)
		emit(ch, oldestDesc, s.age(waiting.Oldest).Seconds(), group.Topic, group.AggregateType)
	}
}

func emit(ch chan<- prometheus.Metric, desc *prometheus.Desc, value float64, labels ...string) {
	if !math.IsNaN(value) {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
}

// emitEnum emits 1 for the current value and 0 for the others, unless it is unknown.
func emitEnum[T ~string](ch chan<- prometheus.Metric, desc *prometheus.Desc, current T, values ...T) {
	if current == "" {
		return
	}
	for _, value := range values {
		emit(ch, desc, boolValue(value == current), string(value))
	}
}
