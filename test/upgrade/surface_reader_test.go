package upgrade_test

import (
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
)

// kafka.NewReader returns an internal type, whose methods applications can call although the record does not list them.
var (
	_ func(*kafkaread.Reader, context.Context, kafkaread.Partition, time.Time) (int64, error) = (*kafkaread.Reader).OffsetAt

	_ func(kafkaread.Range) int64                            = kafkaread.Range.Len
	_ func(kafkaread.Range, kafkaread.Range) kafkaread.Range = kafkaread.Range.Intersect
)
