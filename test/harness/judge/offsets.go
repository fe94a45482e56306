package judge

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// Offsets are positions by topic and partition.
type Offsets = map[string]map[int32]int64

// Ends are the offsets of the next records of topics. Topics that do not exist are left out, and a leader that was just
// elected is waited for.
func Ends(ctx context.Context, client *kgo.Client, topics ...string) (ends Offsets, err error) {
	err = wait.Poll(ctx, 20*time.Millisecond, func(ctx context.Context) error {
		listed, err := kadm.NewClient(client).ListEndOffsets(ctx, topics...)
		ends = make(Offsets)
		listed.Each(func(end kadm.ListedOffset) {
			switch {
			case errors.Is(end.Err, kerr.UnknownTopicOrPartition):
				return
			case end.Err != nil:
				err = end.Err
				return
			case ends[end.Topic] == nil:
				ends[end.Topic] = make(map[int32]int64)
			}
			ends[end.Topic][end.Partition] = end.Offset
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("look up the ends of topics %q: %w", topics, err)
	}
	return ends, nil
}
