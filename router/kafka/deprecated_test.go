package kafka_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func TestInspectDescribesTopics(t *testing.T) {
	t.Parallel()
	const (
		existing   = "orders"
		missing    = "payments"
		partitions = 3
	)
	c := newCluster(t)
	c.create(t, existing, partitions)
	survey, err := kafka.Inspect(t.Context(), c.config(), kafka.Topics{Fixed: []string{existing, missing}})
	if err != nil {
		t.Fatal(err)
	}
	topics := make(map[string]kafka.TopicSurvey)
	for _, topic := range survey.Topics {
		topics[topic.Name] = topic
	}
	if got := topics[existing]; got.Missing || got.Err != nil || got.Partitions != partitions {
		t.Errorf("%s is described as %+v, want %d partitions", existing, got, partitions)
	}
	if got := topics[missing]; !got.Missing {
		t.Errorf("%s is described as %+v, want it missing", missing, got)
	}
}
