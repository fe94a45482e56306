package verify_test

import (
	"context"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/internal/verify"
)

// cluster has a model for each partition of each topic.
type cluster struct {
	verify.Kafka
	topics map[string][]verify.Kafka
}

func (c cluster) Partitions(_ context.Context, topic string) (all []kafkaread.Partition, _ error) {
	for id := range c.topics[topic] {
		all = append(all, kafkaread.Partition{Topic: topic, ID: int32(id)})
	}
	return all, nil
}

func (c cluster) Offsets(ctx context.Context, p kafkaread.Partition) (kafkaread.Range, error) {
	return c.topics[p.Topic][p.ID].Offsets(ctx, p)
}

func (c cluster) Read(ctx context.Context, p kafkaread.Partition, offsets kafkaread.Range, visit func(kafkaread.Record) error) error {
	return c.topics[p.Topic][p.ID].Read(ctx, p, offsets, visit)
}

func TestWorstTopicSetsTheExitCode(t *testing.T) {
	t.Parallel()
	findings := []struct { // from the best to the worst
		name   string
		change func(*model)
		code   int
	}{
		{"matching", func(*model) {}, 0},
		{"expired", func(m *model) { m.offsets.Start++ }, 5},
		{"missing", func(m *model) { m.insert(2) }, 3},
		{"different", func(m *model) { m.log[0].Value = []byte("other") }, 3},
		{"stale", func(m *model) { m.deliver(m.rows[0]) }, 3},
	}
	for first := range findings {
		for second := range findings {
			all := newModel(verify.DeclaredOrder)
			kafka := cluster{Kafka: all, topics: map[string][]verify.Kafka{}}
			for topic, finding := range map[string]int{"first": first, "second": second} {
				m := newModel(verify.DeclaredOrder)
				m.deliver(m.insert(1))
				m.deliver(m.insert(1))
				findings[finding].change(m)
				for _, row := range m.rows {
					row.Record.Topic = topic
				}
				all.rows, kafka.topics[topic] = append(all.rows, m.rows...), []verify.Kafka{m}
			}
			report, err := verify.Run(t.Context(), verify.Config{Source: all, Kafka: kafka, Full: true})
			if err != nil {
				t.Fatal(err)
			}
			if want := findings[max(first, second)].code; report.ExitCode != want {
				t.Errorf("%s and %s: exit code %d, want %d", findings[first].name, findings[second].name, report.ExitCode, want)
			}
		}
	}
}

// The topic's other partition is intact, and must not cancel the doubt, whichever is read first.
func TestEventIsMissingOnlyIfKafkaCannotHaveRemovedOrHiddenIt(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		policy   string
		logStart int64
		hidden   bool
		missing  int
	}{
		"no cleanup":               {policy: "delete", missing: 1},
		"retention":                {policy: "delete", logStart: 1},
		"compaction":               {policy: "compact"},
		"compaction and retention": {policy: "compact,delete"},
		"no DescribeConfigs ACL":   {},
		"open transaction":         {policy: "delete", hidden: true},
	} {
		for partition := range int32(2) {
			m := newModel(verify.DeclaredOrder)
			for range 2 {
				row := m.insert(1)
				row.Record.Partition = partition
				m.deliver(row)
			}
			m.log, m.policy, m.offsets.Start = m.log[1:], test.policy, test.logStart
			partitions := []verify.Kafka{newModel(verify.NoOrder), newModel(verify.NoOrder)}
			partitions[partition] = m
			if test.hidden {
				partitions[partition] = openTransaction{m}
			}
			kafka := cluster{Kafka: m, topics: map[string][]verify.Kafka{"events": partitions}}
			report, err := verify.Run(t.Context(), verify.Config{Source: m, Kafka: kafka, Full: true})
			if err != nil {
				t.Fatal(err)
			}
			if want := (verify.Counts{Rows: 2, Matching: 1, Missing: test.missing, Undecidable: 1 - test.missing}); report.Total != want {
				t.Errorf("%s in partition %d: got %+v, want %+v", name, partition, report.Total, want)
			}
		}
	}
}

func TestRedriveReportsThatAnOpenTransactionHidesTheEndOfAKey(t *testing.T) {
	t.Parallel()
	m := newDeadLetterModel()
	m.deadLetter(m.insert(1))
	config := m.config(oneChunk)
	config.Kafka = cluster{Kafka: m, topics: map[string][]verify.Kafka{"events": {openTransaction{m.model}}, deadTopic: {m.dead}}}
	redrive, err := verify.NewRedrive(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	if plan, err := redrive.Plan(t.Context(), m); err != nil || !plan.Hidden {
		t.Errorf("got %+v, %v", plan, err)
	}
}
