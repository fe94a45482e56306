// Package otlp exports spans and metrics to an OpenTelemetry collector, using OTLP over HTTP with JSON. The official SDK
// and its exporters would make the binary a third larger. A failed export is logged and never delays an event.
package otlp

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// Tracer follows events that belong to a trace; nil follows none. Enter and Acked are each called by one goroutine.
type Tracer struct {
	collector   *collector
	samples     sampler
	batchSize   int
	interval    time.Duration // between incomplete batches
	slot        string
	ended       chan span
	dropped     atomic.Int64 // as the channel was full
	traceparent []byte       // of the last record
	trouble     *logging.Repeated
}

// FromEnv reads the variables that tell programs with OpenTelemetry where the collector is. It returns nil if they name
// none, or want no spans.
func FromEnv(env []string, slot string, log zerolog.Logger) (*Tracer, error) {
	variables := parseEnvironment(env)
	collector, err := newCollector(variables, "traces")
	if collector == nil {
		return nil, err
	}
	const maxQueueSize = 1 << 16
	return &Tracer{
		collector: collector,
		samples:   newSampler(variables),
		batchSize: variables.positiveInt("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 512),
		interval:  variables.milliseconds("OTEL_BSP_SCHEDULE_DELAY", 5*time.Second),
		slot:      slot,
		ended:     make(chan span, min(variables.positiveInt("OTEL_BSP_MAX_QUEUE_SIZE", 2048), maxQueueSize)),
		trouble:   logging.NewRepeated(log, "OTLP span export failed; spans are dropped", "OTLP span export recovered"),
	}, nil
}

// Enter puts the id of the event's own span into the record's traceparent, so that the consumer's spans hang on it. It
// leaves other records alone.
func (t *Tracer) Enter(rec *router.Record) {
	if t == nil {
		return
	}
	if parent := rec.Header("traceparent"); parent != nil && t.samples(parent.Value) {
		t.traceparent = appendTwin(append(t.traceparent[:0], parent.Value[:36]...), rec, parent.Value)
		t.traceparent = appendSampledFlags(t.traceparent, parent.Value)
		parent.Value = t.traceparent // which is copied before the next event comes
	}
}

// appendSampledFlags appends the last field of a valid traceparent with the sampled flag set. The other flags are kept.
func appendSampledFlags(dst, traceparent []byte) []byte {
	var flags [1]byte
	_, _ = hex.Decode(flags[:], traceparent[53:]) // it is valid
	flags[0] |= 1
	return hex.AppendEncode(append(dst, '-'), flags[:])
}

// sampled reports whether a traceparent is one whose trace is collected: the lowest bit of its flags is set.
func sampled(traceparent []byte) bool {
	return router.ValidTraceparent(traceparent) && strings.IndexByte("13579bdf", traceparent[len(traceparent)-1]) >= 0
}

// appendTwin appends the id of an event's span if the traceparent names the span above it, and the other way round. So the
// record alone tells both, and an event that is sent again has the same span.
func appendTwin(dst []byte, rec *router.Record, traceparent []byte) []byte {
	var id [8]byte
	_, _ = hex.Decode(id[:], traceparent[36:52]) // it is valid
	event := fnv.New64a()
	event.Write(rec.ID()) //nolint:errcheck // never fails
	binary.BigEndian.PutUint64(id[:], binary.BigEndian.Uint64(id[:])^event.Sum64())
	return hex.AppendEncode(dst, id[:])
}

// Acked is told which records the brokers have acknowledged, and when. Their memory is used again after it.
func (t *Tracer) Acked(done []*kafka.Message, at time.Time) {
	if t == nil {
		return
	}
	for _, m := range done {
		if own := m.Header("traceparent"); own != nil && t.samples(own.Value) {
			select {
			case t.ended <- t.span(m, own.Value, at):
			default:
				t.dropped.Add(1)
			}
		}
	}
}

func (t *Tracer) span(m *kafka.Message, own []byte, at time.Time) span {
	s := span{
		TraceID: string(own[3:35]), Parent: string(appendTwin(nil, &m.Record, own)), ID: string(own[36:52]),
		Name: "send " + m.Topic, Kind: kindProducer, Started: nanos(at), Ended: nanos(at),
		Attributes: attributes{
			"outbox_relay.slot": t.slot, "messaging.system": "kafka", "messaging.destination.name": m.Topic,
			"messaging.operation.name": "send", "messaging.operation.type": "send",
		},
	}
	if m.Committed != 0 { // else it is a snapshot's row, and nobody knows
		s.Started = nanos(time.UnixMicro(m.Committed))
	}
	if state := m.Header("tracestate"); state != nil {
		s.State = string(state.Value)
	}
	if id := m.ID(); id != nil {
		s.Attributes["messaging.message.id"] = string(id)
	}
	return s
}

// Run sends what has ended until ctx is done, and the rest then.
func (t *Tracer) Run(ctx context.Context) {
	if t == nil {
		return
	}
	defer t.collector.client.CloseIdleConnections()
	ticker := time.NewTicker(t.interval)
	defer ticker.Stop()
	var batch []span
	for done := false; !done; {
		select {
		case s := <-t.ended:
			if batch = append(batch, s); len(batch) < t.batchSize {
				continue
			}
		case <-ticker.C:
		case <-ctx.Done():
			for len(t.ended) > 0 {
				batch = append(batch, <-t.ended)
			}
			done = true
		}
		if len(batch) > 0 {
			t.tell(t.collector.exportSpans(context.WithoutCancel(ctx), batch))
		}
		batch = batch[:0]
	}
}

func (t *Tracer) tell(err error) {
	if n := t.dropped.Swap(0); n > 0 && err == nil {
		err = fmt.Errorf("the export queue overflowed by %d spans; raise OTEL_BSP_MAX_QUEUE_SIZE", n)
	}
	if err != nil {
		t.trouble.Failed(err)
	} else {
		t.trouble.Recovered()
	}
}

// What follows is the protocol's JSON (opentelemetry/proto/trace/v1): 64-bit integers are texts, ids hexadecimal.

type span struct {
	TraceID    string     `json:"traceId"`
	ID         string     `json:"spanId"`
	Parent     string     `json:"parentSpanId"`
	State      string     `json:"traceState,omitempty"`
	Name       string     `json:"name"`
	Kind       int        `json:"kind"`
	Started    string     `json:"startTimeUnixNano"`
	Ended      string     `json:"endTimeUnixNano"`
	Attributes attributes `json:"attributes"`
}

const kindProducer = 4

// attributes are a list of names and texts on the wire.
type attributes map[string]string

// MarshalJSON implements json.Marshaler.
func (a attributes) MarshalJSON() ([]byte, error) {
	type attribute struct {
		Key   string            `json:"key"`
		Value map[string]string `json:"value"`
	}
	list := make([]attribute, 0, len(a))
	for _, key := range slices.Sorted(maps.Keys(a)) {
		list = append(list, attribute{key, map[string]string{"stringValue": a[key]}})
	}
	return json.Marshal(list)
}

func nanos(t time.Time) string { return strconv.FormatInt(t.UnixNano(), 10) }
