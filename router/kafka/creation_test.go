package kafka_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// onCreateTopics fails a creation with the code that judge returns, unless that is 0.
func (c *cluster) onCreateTopics(judge func(topic kmsg.CreateTopicsRequestTopic) int16) {
	c.ControlKey(int16(kmsg.CreateTopics), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		topic := req.(*kmsg.CreateTopicsRequest).Topics[0]
		verdict := kmsg.NewCreateTopicsResponseTopic()
		verdict.Topic, verdict.ErrorCode = topic.Topic, judge(topic)
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = append(resp.Topics, verdict)
		return resp, nil, verdict.ErrorCode != 0
	})
}

// upTo limits the versions of one API; a negative version hides it.
func upTo(key kmsg.Key, version int16) kfake.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(key), version)
	return kfake.MaxVersions(versions)
}

func TestTopicCreationBeforeKafka24(t *testing.T) {
	t.Parallel()
	c := newCluster(t, upTo(kmsg.CreateTopics, 3), kfake.BrokerConfigs(map[string]string{"num.partitions": "4", "default.replication.factor": "1"}))
	c.onCreateTopics(func(topic kmsg.CreateTopicsRequestTopic) int16 {
		if topic.NumPartitions != 4 || topic.ReplicationFactor != 1 {
			return kerr.InvalidReplicationFactor.Code
		}
		return 0
	})
	cfg := c.config()
	cfg.TopicCreation.Enable = true
	newRig(t, cfg).runAll(t, newSource(messages("a", 5, 3)...))
	if n := c.end("a"); n != 5 {
		t.Errorf("the log holds %d records", n)
	}
}

func TestAdviceNamesTheDeadLetterReplicationFactor(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	cfg := c.config()
	cfg.DeadLetters = kafka.DeadLetters{Topic: "dead", ReplicationFactor: 3}
	r := newRig(t, cfg)
	r.start(t, newSource(message("invalid name", "k", 1)))
	r.troubled(t, "set errors.deadletterqueue.topic.replication.factor")
}

func TestReceiptsTopicKeepsTheAcceptedSettings(t *testing.T) {
	t.Parallel()
	all := []string{"cleanup.policy", "retention.bytes", "retention.ms", "segment.bytes"}
	for _, rejected := range []string{"segment.bytes", "retention.ms"} {
		t.Run(rejected, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			var mu sync.Mutex
			var last map[string]bool
			c.onCreateTopics(func(topic kmsg.CreateTopicsRequestTopic) int16 {
				mu.Lock()
				defer mu.Unlock()
				last = map[string]bool{}
				for _, setting := range topic.Configs {
					last[setting.Name] = true
				}
				if last[rejected] {
					return kerr.InvalidConfig.Code
				}
				return 0
			})
			txn := kafka.Transactions{ID: "relay"}
			facts, err := kafka.CheckTransactions(t.Context(), c.config(), txn)
			if err != nil || len(facts.Receipts.New.Rejected) != 1 || !strings.HasPrefix(facts.Receipts.New.Rejected[0], rejected+"=") {
				t.Fatalf("facts %+v, error %v", facts, err)
			}

			r, src := newRig(t, c.config()), newSource()
			src.close()
			if err := r.RunTransactional(t.Context(), src, txn, kafka.Replay{Boundary: func() (uint64, uint64, bool) { return 0, 0, false }}); err != nil {
				t.Fatal(err)
			}
			mu.Lock()
			defer mu.Unlock()
			want := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name == rejected })
			if got := slices.Sorted(maps.Keys(last)); !slices.Equal(got, want) {
				t.Errorf("created with %v, want %v", got, want)
			}
			if !containsAll(r.log.String(), "rejected a setting", rejected+"=") {
				t.Error("the log does not name the setting")
			}
		})
	}
}

func TestBrokerWithoutTransactions(t *testing.T) {
	t.Parallel()
	for _, key := range []kmsg.Key{kmsg.AddPartitionsToTxn, kmsg.EndTxn} {
		cfg, txn := newCluster(t, upTo(key, -1)).config(), kafka.Transactions{ID: "relay"}
		r := newRig(t, cfg)
		_, checkErr := kafka.CheckTransactions(t.Context(), cfg, txn)
		runErr := r.RunTransactional(t.Context(), newSource(), txn, kafka.Replay{Boundary: func() (uint64, uint64, bool) { return 0, 0, false }})
		for _, err := range []error{checkErr, r.MissingACLs(t.Context(), txn), runErr} {
			checkConfigError(t, err, "transactional.id", "does not support transactions", "-transactional.id=")
			if config, ok := errors.AsType[*kafka.ConfigError](err); ok && config.Refused {
				t.Errorf("a restart cannot fix this: %v", err)
			}
		}
	}
}

func TestTransactionVersionRisk(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		versions          kfake.Opt
		compression, want string
	}{
		"3.5":             {upTo(kmsg.AddPartitionsToTxn, 3), "none", "before 3.6"},
		"3.6, compressed": {upTo(kmsg.Produce, 9), "lz4", "3.6.0 can reject"},
		"3.6":             {upTo(kmsg.Produce, 9), "none", ""},
		"3.7, compressed": {upTo(kmsg.Produce, 10), "lz4", ""},
	} {
		cfg := newCluster(t, test.versions).config()
		cfg.CompressionType = test.compression
		facts, err := kafka.CheckTransactions(t.Context(), cfg, kafka.Transactions{ID: "relay"})
		if err != nil || !strings.Contains(facts.VersionRisk, test.want) || (facts.VersionRisk == "") != (test.want == "") {
			t.Errorf("%s: facts %+v, error %v", name, facts, err)
		}
	}
}
