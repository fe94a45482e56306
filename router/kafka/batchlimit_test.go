package kafka_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
)

func TestBatchSizeIsRestoredAfterTheTopicIsRepaired(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rejections int
		maxAge     time.Duration
	}{
		"a rejected size is accepted": {rejections: 2, maxAge: time.Hour}, // the batch, and then its first record
		"the reduction expires":       {rejections: 1, maxAge: 100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(1, "a"))
			cfg := c.withDeadLetters()
			cfg.MetadataMaxAge = test.maxAge
			r := newRig(t, cfg)
			c.Fault(kfake.Fault{Keys: produceKey, Topic: "a", Err: kerr.MessageTooLarge, Count: test.rejections})
			total := 2
			src := newSource(messages("a", total, 1)...)
			run := r.start(t, src)
			src.await(t, total)
			eventually(t, "batches of several records", func() bool {
				const records = 50
				before := r.obs.count("sent ", "a")
				src.give(messages("a", records, 1)...)
				total += records
				src.await(t, total)
				return r.obs.count("sent ", "a")-before < records/2
			})
			run.finish(src)
		})
	}
}

// A failure in every interval would keep the alert OutboxRelayPublishFailing firing for a healthy topic.
func TestTryingTheConfiguredBatchSizeAgainIsNoFailure(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.create(t, "a", 1, "max.message.bytes", "20000")
	cfg := c.config()
	cfg.MetadataMaxAge = time.Microsecond // so that each acknowledgement restores the size
	r := newRig(t, cfg)
	src := newSource(messages("a", 10_000, 10)...)
	r.runAll(t, src)
	checkOnce(t, c, "a", src)
	r.obs.checkSequence(t)
	if n := r.obs.failed("MESSAGE_TOO_LARGE"); n == 0 || n > 10 {
		t.Errorf("got %d failures, want only those of the first reduction", n)
	}
}
