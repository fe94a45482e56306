package settings

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
)

func TestErrorsOptions(t *testing.T) {
	t.Parallel()
	s := parsed(t, "-slot.name", "s", "-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", "dead",
		"-skip.lsn", "0/A#2", "-skip.id", "x", "-expand.json.failure", "fail")
	if d := s.Kafka.DeadLetters; d.Topic != "dead" || !d.Context || d.Connector != "s" || d.ReplicationFactor != 0 || d.LogEach || d.LogRecord {
		t.Errorf("dead letters: %+v", d)
	}
	want := pipeline.Errors{DeadLetters: true, FailUnexpanded: true, Unlisted: pipeline.UnlistedPause, Skip: pipeline.Skip{Place: pipeline.Place{LSN: 10, Row: 2}, ID: "x"}}
	if got := s.Relay.Errors; got != want {
		t.Errorf("policy %+v, want %+v", got, want)
	}
}

// Dead letters do not go where events go. Where nobody can know, the topic is taken.
func TestDeadLettersAmongEvents(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, topic string
		routing     []string
		refused     bool
	}{
		{name: "default routing", topic: "outbox.event.order", refused: true},
		{name: "beside the default", topic: "outbox.dead"},
		{name: "no value makes it", topic: "outbox.event."},
		{name: "one topic", topic: "events", routing: []string{"-route.topic.replacement", "events"}, refused: true},
		{name: "beside one topic", topic: "events.dead", routing: []string{"-route.topic.replacement", "events"}},
		{name: "suffix", topic: "dead.events", routing: []string{"-route.topic.regex", "(.*)", "-route.topic.replacement", "$1.events"}, refused: true},
		{name: "the value is the topic", topic: "dead", routing: []string{"-route.topic.regex", "(.*)", "-route.topic.replacement", "$1"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			set, _ := Declare("test")
			args := append([]string{"-bootstrap.servers", "kafka:9092", "-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", test.topic}, test.routing...)
			err := set.Parse(args, nil)
			if test.refused != (err != nil && strings.Contains(err.Error(), "regular events can be routed to")) {
				t.Errorf("refused must be %t, got %v", test.refused, err)
			}
		})
	}
}

func TestErrorsMistakes(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"would be lost":                   {"-errors.tolerance", "all"},
		"has no effect unless":            {"-errors.deadletterqueue.topic.name", "dead"},
		"errors.tolerance":                {"-errors.tolerance", "some"},
		"only ASCII letters":              {"-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", "a b"},
		"must be an LSN":                  {"-skip.lsn", "nowhere"},
		"metrics.max-topics":              {"-metrics.max-topics", "0"},
		"errors.deadletterqueue.context.": {"-errors.deadletterqueue.context.headers.enable=maybe"},
	} {
		set, _ := Declare("test")
		if err := set.Parse(append([]string{"-bootstrap.servers", "kafka:9092"}, args...), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", args, err, want)
		}
	}
}
