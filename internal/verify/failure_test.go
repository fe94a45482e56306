package verify_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/internal/verify"
)

var errInjected = errors.New("injected failure")

// countdown fails one request: the one that brings it to zero.
type countdown struct{ left int }

func (c *countdown) next() error {
	if c.left--; c.left == 0 {
		return errInjected
	}
	return nil
}

// failEachRequest repeats an operation, and fails another of its requests each time. The operation must then fail too.
func failEachRequest(t *testing.T, operation func(*countdown) error) {
	t.Helper()
	for request := 1; ; request++ {
		c := &countdown{left: request}
		err := operation(c)
		if c.left > 0 {
			if err != nil || request == 1 {
				t.Errorf("without a failure, the operation made %d requests and returned %v", request-1, err)
			}
			return
		}
		if err == nil {
			t.Errorf("the failure of request %d was ignored", request)
		}
	}
}

type failingKafka struct {
	verify.Kafka
	*countdown
}

func (k failingKafka) Partitions(ctx context.Context, topic string) ([]kafkaread.Partition, error) {
	if err := k.next(); err != nil {
		return nil, err
	}
	return k.Kafka.Partitions(ctx, topic)
}

func (k failingKafka) TopicConfig(ctx context.Context, topic string, names ...string) (map[string]string, error) {
	if err := k.next(); err != nil {
		return nil, err
	}
	return k.Kafka.TopicConfig(ctx, topic, names...)
}

func (k failingKafka) Offsets(ctx context.Context, p kafkaread.Partition) (kafkaread.Range, error) {
	if err := k.next(); err != nil {
		return kafkaread.Range{}, err
	}
	return k.Kafka.Offsets(ctx, p)
}

func (k failingKafka) OffsetAt(ctx context.Context, p kafkaread.Partition, at time.Time) (int64, error) {
	if err := k.next(); err != nil {
		return 0, err
	}
	return k.Kafka.OffsetAt(ctx, p, at)
}

func (k failingKafka) Read(ctx context.Context, p kafkaread.Partition, offsets kafkaread.Range, visit func(kafkaread.Record) error) error {
	if err := k.next(); err != nil {
		return err
	}
	return k.Kafka.Read(ctx, p, offsets, visit)
}

// failingTables fails a scan only at its end, because an empty result would be an error in any case.
type failingTables struct {
	*model
	*countdown
}

func (f failingTables) Scan(ctx context.Context, visit func(*verify.Row) error) error {
	return errors.Join(f.model.Scan(ctx, visit), f.next())
}

func (f failingTables) AwaitDelivery(context.Context) error { return f.next() }

func (f failingTables) UnlistFiller(context.Context, verify.Config) error { return f.next() }

func (f failingTables) Where(map[string]string) verify.Source { return f }

func (f failingTables) Listed() verify.Source {
	return failingTables{f.model.Listed().(*model), f.countdown}
}

// newTroubledModel has a finding of each kind, so that an audit takes all its steps.
func newTroubledModel() deadLetterModel {
	m := newDeadLetterModel()
	m.table.TimeColumn = "created_at"
	m.deadLetter(m.insert(0)) // its row is deleted below
	older := m.insert(1)
	m.deliver(m.insert(1))
	m.deliver(older)
	m.offsets.End++ // a transaction's marker
	m.deliver(m.insert(2))
	m.log[2].Value = []byte("other")
	m.insert(3)
	m.deadLetter(m.insert(4))
	m.rows = m.rows[1:]
	return m
}

func TestAuditGivesNoVerdictAfterAFailedRequest(t *testing.T) {
	t.Parallel()
	for _, full := range []bool{false, true} {
		failEachRequest(t, func(c *countdown) error {
			m := newTroubledModel()
			config := m.config(oneChunk)
			config.Source, config.Kafka, config.Full = failingTables{m.model, c}, failingKafka{m, c}, full
			_, err := verify.Run(t.Context(), config)
			return err
		})
	}
}

// A redrive closes every dead letter that its plan does not keep open.
func TestRedriveHasNoPlanAfterAFailedRequest(t *testing.T) {
	t.Parallel()
	failEachRequest(t, func(c *countdown) error {
		m := newTroubledModel()
		config, tables := m.config(oneChunk), failingTables{m.model, c}
		config.Kafka = failingKafka{m, c}
		redrive, err := verify.NewRedrive(t.Context(), config)
		if err != nil {
			return err
		}
		if _, err := redrive.Compacted(t.Context()); err != nil {
			return err
		}
		plan, err := redrive.Plan(t.Context(), tables)
		if err != nil {
			return err
		}
		m.resend(m.selected(plan))
		_, err = redrive.PlanOvertaken(t.Context(), tables)
		return err
	})
}
