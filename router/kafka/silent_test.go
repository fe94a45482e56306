package kafka_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
)

// A frozen broker accepts connections, and never responds.
func TestSilentBootstrapServersDelayNothing(t *testing.T) {
	t.Parallel()
	const beforeTheFirstTimeout = 9 * time.Second
	txn := kafka.Transactions{ID: "relay"}
	for name, use := range map[string]func(ctx context.Context, t *testing.T, cfg kafka.Config) error{
		"producer": func(ctx context.Context, t *testing.T, cfg kafka.Config) error {
			src := newSource(message("a", "k", 1))
			src.close()
			return newRig(t, cfg).Run(ctx, src)
		},
		"transactional producer": func(ctx context.Context, t *testing.T, cfg kafka.Config) error {
			r, src := newRig(t, cfg), newSource()
			src.close()
			if err := r.MissingACLs(ctx, txn); err != nil {
				return err
			}
			return r.RunTransactional(ctx, src, txn, kafka.Replay{Boundary: func() (uint64, uint64, bool) { return 0, 0, false }})
		},
		"reader": func(ctx context.Context, _ *testing.T, cfg kafka.Config) error {
			reader := kafka.NewReader(cfg)
			defer reader.Close()
			_, err := reader.Partitions(ctx, "a")
			return err
		},
		"check": func(ctx context.Context, t *testing.T, cfg kafka.Config) error {
			facts, err := kafka.Check(ctx, cfg, kafka.Topics{Fixed: []string{"a"}})
			for i, endpoint := range facts.Bootstrap {
				if healthy := i == len(facts.Bootstrap)-1; (endpoint.Err == nil) != healthy {
					t.Errorf("bootstrap server %d: %v", i, endpoint.Err)
				}
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(1, "a"))
			cfg := c.config()
			cfg.RequestTimeout = deadline
			cfg.TopicCreation.ReplicationFactor = 1 // or the receipts topic would wait for the silent servers
			for range 8 {                           // the producer shuffles them
				silent := newLink(t, c.Addrs()[0])
				silent.SetBoth(faultproxy.Faults{Stall: true})
				cfg.BootstrapServers = append([]string{silent.Addr()}, cfg.BootstrapServers...)
			}
			ctx, cancel := context.WithTimeout(t.Context(), beforeTheFirstTimeout)
			defer cancel()
			if err := use(ctx, t, cfg); err != nil || ctx.Err() != nil {
				t.Errorf("got %v; out of time: %t", err, ctx.Err() != nil)
			}
		})
	}
}

// A broker answers a fetch above the quota with no partitions at all.
func TestReaderNamesTheConsumerQuota(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	c.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.ThrottleMillis = 10
		return resp, nil, true
	})
	cfg := c.config()
	cfg.RequestTimeout = time.Second
	reader := kafka.NewReader(cfg)
	defer reader.Close()
	err := reader.Read(t.Context(), kafkaread.Partition{Topic: "a"}, kafkaread.Range{End: 1}, func(kafkaread.Record) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "consumer_byte_rate") {
		t.Errorf("got %v, want an error that names the quota", err)
	}
}
