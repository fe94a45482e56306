package kafka_test

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func TestValidate(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		change func(*kafka.Config)
		want   []string // in the error; none if it is valid
	}{
		{"defaults", func(*kafka.Config) {}, nil},
		{"no server", func(c *kafka.Config) { c.BootstrapServers = nil }, []string{"bootstrap.servers"}},
		{"no port", func(c *kafka.Config) { c.BootstrapServers = []string{"kafka"} }, []string{`bootstrap.servers: "kafka"`}},
		{"no host", func(c *kafka.Config) { c.BootstrapServers = []string{":9092"} }, []string{"bootstrap.servers"}},
		{"bad port", func(c *kafka.Config) { c.BootstrapServers = []string{"kafka:99999"} }, []string{"bootstrap.servers"}},
		{"codec", func(c *kafka.Config) { c.CompressionType = "brotli" }, []string{"compression.type", "brotli"}},
		{"SASL without a protocol for it", func(c *kafka.Config) { c.Security = login("PLAIN", "p"); c.Security.Protocol = "SSL" }, []string{"security.protocol", "SASL_SSL"}},
		{"files without TLS", func(c *kafka.Config) { c.Security.SSLTruststoreLocation = "x.pem" }, []string{"security.protocol"}},
		{"all mistakes at once", func(c *kafka.Config) {
			c.BootstrapServers, c.CompressionType, c.Security.Protocol, c.Security.SASLMechanism = nil, "x", "SASL_SSL", "PLAIN"
		}, []string{"bootstrap.servers", "compression.type", "sasl.username", "sasl.password"}},
	} {
		cfg := kafka.Config{BootstrapServers: []string{"kafka-1:9092", "[::1]:9092"}}
		c.change(&cfg)
		_, err := kafka.New(cfg, zerolog.Nop(), nil)
		if (err == nil) != (c.want == nil) || err != nil && !containsAll(err.Error(), c.want...) {
			t.Errorf("%s: got %v, want an error with all of %q", c.name, err, c.want)
		}
	}
}

func TestOldBrokerIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		versions *kversion.Versions
		ok       bool
	}{
		{"2.0", kversion.V2_0_0(), false},
		{"2.1", kversion.V2_1_0(), true},
		{"2.4", kversion.V2_4_0(), true},
		{"3.9", kversion.V3_9_0(), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cl := newCluster(t, kfake.MaxVersions(c.versions), kfake.SeedTopics(2, "a"))
			r := newRig(t, cl.config())
			src := newSource(messages("a", 100, 10)...)
			if !c.ok {
				checkConfigError(t, r.fails(t, src), "bootstrap.servers", "older than Kafka 2.1")
				return
			}
			r.runAll(t, src)
			if n := cl.end("a"); n != 100 {
				t.Errorf("the log holds %d records, want 100", n)
			}
		})
	}
}

// What only a change of configuration or rights can mend ends Run, by name.
func TestMisconfigured(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(2, "a"))
	r := newRig(t, c.config())
	denied := c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Err: kerr.ClusterAuthorizationFailed, Count: -1})
	src := newSource(messages("a", 10, 10)...)
	checkConfigError(t, r.fails(t, src), "ACL Write on the topics", "kafka-acls")
	denied.Remove()
	src.rewind()
	r.runAll(t, src)
}

// A coordinator that is loading gives no producer id yet: that passes.
func TestProducerIDIsRetried(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(2, "a"))
	r := newRig(t, c.config())
	c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Err: kerr.CoordinatorLoadInProgress, Count: 3})
	src := newSource(messages("a", 100, 10)...)
	r.runAll(t, src)
	checkOnce(t, c, "a", src)
	if n := r.obs.failed("COORDINATOR_LOAD_IN_PROGRESS"); n != 3 || strings.Count(r.log.String(), "sending to Kafka recovered") != 1 {
		t.Errorf("%d failures were counted, want 3; the log must say once that it is over:\n%s", n, r.log)
	}
}
