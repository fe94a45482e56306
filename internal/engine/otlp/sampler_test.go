package otlp_test

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/engine/otlp"
)

func TestSamplers(t *testing.T) {
	t.Parallel()
	// The lower half of the trace id begins with 0x84, just above the middle of its range.
	for sampler, wantSpan := range map[string]bool{
		"always_on":              true,
		"always_off":             false,
		"parentbased_always_off": true,
		"traceidratio OTEL_TRACES_SAMPLER_ARG=0.5": false,
		"traceidratio OTEL_TRACES_SAMPLER_ARG=0.6": true,
	} {
		tracer, err := otlp.FromEnv(strings.Fields("OTEL_EXPORTER_OTLP_ENDPOINT=http://collector.invalid OTEL_TRACES_SAMPLER="+sampler), "slot", zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		event := record("traceparent", traceparent)
		tracer.Enter(event)
		if gotSpan := string(event.Headers[0].Value) != traceparent; gotSpan != wantSpan {
			t.Errorf("%s: span = %t, want %t", sampler, gotSpan, wantSpan)
		}
	}
}

func TestSpanKeepsTheOtherTraceFlags(t *testing.T) {
	t.Parallel()
	env := []string{"OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:1", "OTEL_TRACES_SAMPLER=always_on"}
	tracer, err := otlp.FromEnv(env, "slot", zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{"00": "01", "01": "01", "02": "03", "03": "03", "8a": "8b"} {
		event := record("traceparent", traceparent[:53]+flags)
		tracer.Enter(event)
		if got := string(event.Headers[0].Value); got[52:] != "-"+want {
			t.Errorf("flags %s: the record has %s, want flags %s", flags, got, want)
		}
	}
}
