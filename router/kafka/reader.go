package kafka

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
)

// NewReader returns a read_committed partition reader that connects and authenticates as a Producer
// with this configuration does.
func NewReader(cfg Config) *kafkaread.Reader {
	cfg = cfg.withDefaults()
	return kafkaread.New(kafkaread.Config{
		Bootstrap:    cfg.BootstrapServers,
		Dial:         cfg.dialReader,
		Backoff:      cfg.backoff,
		RetryTimeout: cfg.RequestTimeout,
	})
}

func (c *Config) dialReader(ctx context.Context, addr string) (kafkaread.Conn, error) {
	opened, err := c.dialer(context.WithoutCancel(ctx))(ctx, addr)
	if err != nil {
		return kafkaread.Conn{}, err
	}
	return kafkaread.Conn{Broker: opened.broker, Close: opened.close}, nil
}

// PartitionOf returns the partition to which a Producer sends a record with a non-null key.
func PartitionOf(key []byte, partitions int) int32 { return partitionOf(key, partitions) }
