package kafka_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// deadline bounds every wait of a test; nothing comes near it when it passes.
const deadline = 2 * time.Minute

// cluster is a fake Kafka, each of whose brokers is reached through a link that may go bad.
//
// What a test shares with a function that a broker calls needs a lock of its own: the race detector does not see the
// producer's socket, and so not that an answer comes after its request.
type cluster struct {
	*kfake.Cluster
	links []*faultproxy.Proxy
}

func newCluster(t testing.TB, opts ...kfake.Opt) *cluster {
	t.Helper()
	c := &cluster{}
	listen := func(network, address string) (net.Listener, error) {
		l, err := net.Listen(network, address)
		if err != nil {
			return nil, err
		}
		link := newLink(t, l.Addr().String())
		c.links = append(c.links, link)
		return linked{l, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(link.Addr()))}, nil
	}
	var err error
	if c.Cluster, err = kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), kfake.ListenFn(listen)}, opts...)...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	kafkatest.RequireAllAcks(t, c.Cluster)
	return c
}

// linked is a listener that gives the link's address for its own.
type linked struct {
	net.Listener
	addr net.Addr
}

func (l linked) Addr() net.Addr { return l.addr }

// newLink is a way to target, which may be empty until Forward names it.
func newLink(t testing.TB, target string) *faultproxy.Proxy {
	t.Helper()
	link, err := faultproxy.Listen(target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = link.Close() })
	return link
}

// Addrs are the brokers' addresses.
func (c *cluster) Addrs() []string { return c.ListenAddrs() }

// cut ends all connections.
func (c *cluster) cut() {
	for _, link := range c.links {
		link.Cut(faultproxy.RST)
	}
}

// refuse ends all connections and lets no new ones in, or does so again.
func (c *cluster) refuse(refuse bool) {
	for _, link := range c.links {
		link.Refuse(refuse)
	}
	if refuse {
		c.cut()
	}
}

// loseAnswer has the next answer lost.
func (c *cluster) loseAnswer() {
	for _, link := range c.links {
		link.Truncate(faultproxy.ToClient, 0, faultproxy.RST)
	}
}

// atProduce calls do when a produce request has come, counted from 1, before it is carried out.
func (c *cluster) atProduce(do func(n int)) {
	n := 0
	c.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		n++
		do(n)
		return nil, nil, false
	})
}

// holdAnswers withholds the answer to the next produce request, and all that come after, until release is called.
func (c *cluster) holdAnswers() (release func()) {
	c.atProduce(func(n int) {
		if n == 1 {
			for _, link := range c.links {
				link.Set(faultproxy.ToClient, faultproxy.Faults{Stall: true})
			}
		}
	})
	return func() {
		for _, link := range c.links {
			link.Heal()
		}
	}
}

// stall has a broker keep produce requests to itself until release is called; then it takes them.
func (c *cluster) stall(node int32) (release func()) {
	stalled := make(chan struct{})
	c.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if c.CurrentNode() == node {
			c.SleepControl(func() { <-stalled })
		}
		return nil, nil, false
	})
	return sync.OnceFunc(func() { close(stalled) })
}

// move gives a topic's partition another leader.
func (c *cluster) move(t testing.TB, topic string, partition, node int32) {
	t.Helper()
	if err := c.MoveTopicPartition(topic, partition, node); err != nil {
		t.Fatal(err)
	}
}

// create makes a topic; settings are names and values.
func (c *cluster) create(t testing.TB, topic string, partitions int32, settings ...string) {
	t.Helper()
	configs := make(map[string]string)
	for i := 0; i < len(settings); i += 2 {
		configs[settings[i]] = settings[i+1]
	}
	if err := c.CreateTopic(topic, partitions, configs); err != nil {
		t.Fatal(err)
	}
}

// config has short pauses, so that tests of retries take no time.
func (c *cluster) config() kafka.Config { return configFor(c.Addrs()...) }

func configFor(addrs ...string) kafka.Config {
	return kafka.Config{
		BootstrapServers: addrs,
		RetryBackoff:     2 * time.Millisecond,
		RetryBackoffMax:  20 * time.Millisecond,
		RequestTimeout:   5 * time.Second,
	}
}

// end is how many records a topic holds.
func (c *cluster) end(topic string) int {
	n := int64(0)
	for _, p := range c.PartitionInfos(topic) {
		n += p.HighWatermark
	}
	return int(n)
}

// brokers are those of a fake cluster or a real one.
type brokers interface{ Addrs() []string }

// readAll reads a topic with a client that is not sarama; the records of a partition are in their order.
func readAll(t testing.TB, from brokers, topic string) []*kgo.Record {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(from.Addrs()...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	var ends kadm.ListedOffsets
	eventually(t, "every partition tells its end", func() bool {
		ends, err = kadm.NewClient(client).ListEndOffsets(ctx, topic)
		return err == nil && ends.Error() == nil
	})
	n := 0
	ends.Each(func(o kadm.ListedOffset) { n += int(o.Offset) })
	var all []*kgo.Record
	for len(all) < n {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("read %d of %d records of %s", len(all), n, topic)
		}
		fetches.EachError(func(_ string, p int32, err error) { t.Errorf("read partition %d of %s: %v", p, topic, err) })
		all = append(all, fetches.Records()...)
	}
	return all
}

// checkComplete demands that everything was acknowledged once, and that the topic holds what was given for it, in order
// for each key; without may be missing. It returns how many records are there twice.
func checkComplete(t testing.TB, in brokers, topic string, src *source, without ...*kafka.Message) (repeats int) {
	t.Helper()
	want, given := make(map[string][]string), make(map[string]bool)
	for _, m := range src.given {
		if n := src.acked[m]; n != 1 {
			t.Fatalf("message %.9s was acknowledged %d times", m.Value, n)
		}
		if m.Topic == topic && !slices.Contains(without, m) {
			want[string(m.Key)] = append(want[string(m.Key)], string(m.Value))
			given[string(m.Value)] = true
		}
	}
	got, seen := make(map[string][]string), make(map[string]bool)
	for _, r := range readAll(t, in, topic) {
		switch value := string(r.Value); {
		case seen[value]:
			repeats++
		case given[value]:
			seen[value] = true
			got[string(r.Key)] = append(got[string(r.Key)], value)
		case slices.ContainsFunc(without, func(m *kafka.Message) bool { return bytes.Equal(m.Value, r.Value) }):
			repeats++ // of what is elsewhere
		default:
			t.Errorf("topic %s holds %.9s, which nobody gave", topic, value)
		}
	}
	for key := range want {
		if !slices.Equal(got[key], want[key]) {
			t.Errorf("topic %s, key %s: missing or out of order\n got %.200q\nwant %.200q", topic, key, got[key], want[key])
		}
	}
	return repeats
}

// checkOnce is checkComplete where nothing may be in the log twice.
func checkOnce(t testing.TB, in brokers, topic string, src *source, without ...*kafka.Message) {
	t.Helper()
	if repeats := checkComplete(t, in, topic, src, without...); repeats != 0 {
		t.Errorf("%d records of topic %s are there twice", repeats, topic)
	}
}

// today is when records say they were made. A real broker deletes what is older
// than its retention time, by this very timestamp.
var today = time.Now().UnixMilli()

// message is a keyed message whose value is its number.
func message(topic, key string, n int) *kafka.Message {
	return &kafka.Message{
		Record: router.Record{
			Topic: topic, Partition: router.ByKey, Key: []byte(key), Value: fmt.Appendf(nil, "%06d", n),
			Headers:   []router.Header{{Key: "id", Value: fmt.Appendf(nil, "event-%d", n)}},
			Timestamp: today + int64(n),
		},
		LSN: 0x1_0000_0000 + uint64(n),
	}
}

// messages are numbered from 0; keys go round.
func messages(topic string, n, keys int) []*kafka.Message {
	out := make([]*kafka.Message, n)
	for i := range out {
		out[i] = message(topic, fmt.Sprintf("key-%d", i%keys), i)
	}
	return out
}
