package verify_test

import (
	"context"
	"errors"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/internal/verify"
)

// openTransaction is a topic whose end is hidden from read_committed consumers.
type openTransaction struct{ *model }

func (o openTransaction) Read(ctx context.Context, p kafkaread.Partition, offsets kafkaread.Range, visit func(kafkaread.Record) error) error {
	return errors.Join(o.model.Read(ctx, p, offsets, visit), kafkaread.ErrOpenTransaction)
}

// Scripts rely on the exit code alone.
func TestEachKindOfFindingSetsTheExitCode(t *testing.T) {
	t.Parallel()
	const clean, faulty, undecidable = 0, 3, 5
	lose := func(m *model) { m.insert(2) }
	endOnOlderEvent := func(m *model) { m.deliver(m.rows[0]) }
	endOnUnselectedEvent := func(m *model) {
		endOnOlderEvent(m)
		m.deliver(m.insert(1))
		m.rows = m.rows[:2]
	}
	expire := func(m *model) { m.offsets.Start++ }
	for name, test := range map[string]struct {
		change func(*model)
		hidden bool
		want   int
	}{
		"duplicate of the newest event":     {change: func(m *model) { m.deliver(m.rows[1]) }, want: clean},
		"missing":                           {change: lose, want: faulty},
		"other value":                       {change: func(m *model) { m.log[0].Value = []byte("other") }, want: faulty},
		"stale key":                         {change: endOnOlderEvent, want: faulty},
		"key ends on an unselected event":   {change: endOnUnselectedEvent, want: clean},
		"stale after an unselected event":   {change: func(m *model) { endOnUnselectedEvent(m); endOnOlderEvent(m) }, want: faulty},
		"expired":                           {change: expire, want: undecidable},
		"expired and missing":               {change: func(m *model) { expire(m); m.insert(1) }, want: faulty},
		"not confirmed yet":                 {change: func(m *model) { lose(m); m.rows[2].Pending = true }, want: undecidable},
		"absent before an open transaction": {change: lose, hidden: true, want: undecidable},
		"stale before an open transaction":  {change: endOnOlderEvent, hidden: true, want: undecidable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newModel(verify.DeclaredOrder)
			m.deliver(m.insert(1))
			m.deliver(m.insert(1))
			test.change(m)
			config := verify.Config{Source: m, Kafka: m, Full: true}
			if test.hidden {
				config.Kafka = openTransaction{m}
			}
			report, err := verify.Run(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}
			if report.ExitCode != test.want {
				t.Errorf("exit code %d, want %d:\n%s", report.ExitCode, test.want, textOf(t, report))
			}
		})
	}
}

// twoPartitions has each record of the model in both.
type twoPartitions struct{ *model }

func (twoPartitions) Partitions(_ context.Context, topic string) ([]kafkaread.Partition, error) {
	return []kafkaread.Partition{{Topic: topic, ID: 0}, {Topic: topic, ID: 1}}, nil
}

// Partitions have no common order, so such a key has no last record, and no resend would clear the finding.
func TestKeyInSeveralPartitionsIsNotStale(t *testing.T) {
	t.Parallel()
	m := newModel(verify.DeclaredOrder)
	m.deliver(m.insert(1))
	m.deliver(m.insert(1))
	m.deliver(m.rows[0])
	report, err := verify.Run(t.Context(), verify.Config{Source: m, Kafka: twoPartitions{m}, Full: true})
	if err != nil {
		t.Fatal(err)
	}
	if report.Total.Matching != len(m.rows) {
		t.Error(textOf(t, report))
	}
}
