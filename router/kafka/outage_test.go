package kafka_test

import (
	"fmt"
	"net"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
)

// Nothing listens when the producer starts; later the broker is there.
func TestBrokerComesLater(t *testing.T) {
	t.Parallel()
	door := newLink(t, "")
	r := newRig(t, configFor(door.Addr()))
	src := newSource(messages("a", 100, 10)...)
	run := r.start(t, src)
	r.troubled(t)
	r.connected(t, false)
	c := newCluster(t, kfake.SeedTopics(3, "a"))
	door.Forward(c.Addrs()[0])
	run.finish(src)
	checkOnce(t, c, "a", src)
	r.connected(t, true)
	if log := r.log.String(); strings.Count(log, "retrying") != 1 || !strings.Contains(log, "sending to Kafka recovered") {
		t.Errorf("the log does not say once that there is trouble, and that it is over:\n%s", log)
	}
}

// The broker goes away in the middle: records pile up, nothing is lost.
func TestOutage(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(4, "a"))
	r := newRig(t, c.config())
	src := newSource(messages("a", 1000, 20)...)
	run := r.start(t, src)
	src.await(t, 1000)
	c.refuse(true)
	src.give(messages("a", 50_000, 20)[1000:]...)
	r.connected(t, false)
	eventually(t, "most are queued", func() bool { return r.Status().Queued > 40_000 })
	c.refuse(false)
	run.finish(src)
	checkOnce(t, c, "a", src)
	r.connected(t, true)
}

// An idle producer rests, but notices within ten seconds that the cluster is gone, or hangs
// with its connections open, and that it is back.
func TestOutageWhileIdle(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*cluster){
		"gone":  func(c *cluster) { c.refuse(true) },
		"hangs": func(c *cluster) { c.links[0].SetBoth(faultproxy.Faults{Stall: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(1, "a"))
			cfg := c.config()
			cfg.RequestTimeout = time.Minute
			r := newRig(t, cfg)
			src := &counting{source: newSource(messages("a", 10, 1)...)}
			run := r.start(t, src)
			src.await(t, 10)
			start, waits := time.Now(), src.waits()
			fault(c)
			eventually(t, "not connected", func() bool { return !r.Status().Connected })
			timed.AtMost(t, "noticing the outage", time.Since(start), 10*time.Second)
			if turns := src.waits() - waits; turns > 10 {
				t.Errorf("it took %d turns of the loop to notice", turns)
			}
			c.refuse(false)
			c.links[0].Heal()
			r.connected(t, true)
			run.finish(src)
		})
	}
}

// All brokers get new addresses; only the bootstrap server's name stays.
func TestBrokersMove(t *testing.T) {
	t.Parallel()
	old, c := newCluster(t, kfake.SeedTopics(2, "a")), newCluster(t, kfake.SeedTopics(2, "a"))
	door := newLink(t, old.Addrs()[0])
	r := newRig(t, configFor(door.Addr()))
	src := newSource(messages("a", 100, 10)...)
	run := r.start(t, src)
	src.await(t, 100)
	door.Forward(c.Addrs()[0])
	old.refuse(true)
	src.give(messages("a", 200, 10)[100:]...)
	run.finish(src)
	if n := c.end("a"); n != 100 {
		t.Errorf("%d records arrived at the new addresses, want 100", n)
	}
}

// Brokers, or what is between, close connections that rest: the next record is neither
// late nor trouble.
func TestConnectionClosedWhileIdle(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := c.config()
	cfg.RetryBackoff, cfg.RetryBackoffMax = time.Hour, time.Hour // no pause is made
	r := newRig(t, cfg)
	src := newSource(messages("a", 10, 1)...)
	run := r.start(t, src)
	src.await(t, 10)
	rested := time.NewTimer(1100 * time.Millisecond)
	defer rested.Stop()
	<-rested.C
	c.cut()
	src.give(messages("a", 20, 1)[10:]...)
	run.finish(src)
	checkOnce(t, c, "a", src)
	if r.log.String() != "" || r.Status().LastError != "" {
		t.Errorf("status %+v, log:\n%s", r.Status(), r.log)
	}
}

// twoBrokers has a topic with partitions 0 and 2 at broker 0 and partition 1 at
// broker 1, and a source with 100 messages for each of 0 and 1.
func twoBrokers(t *testing.T) (*cluster, *source) {
	t.Helper()
	c := newCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(3, "a"))
	for p := range int32(3) {
		c.move(t, "a", p, p%2)
	}
	all := messages("a", 200, 2)
	for i, m := range all {
		m.Partition = int32(i % 2)
	}
	return c, newSource(all...)
}

// A partition that waits its turn at a stalled broker follows its new leader.
func TestLeaderMovesWhileOldOneStalls(t *testing.T) {
	t.Parallel()
	c, src := twoBrokers(t)
	cfg := c.config()
	cfg.MetadataMaxAge = 20 * time.Millisecond
	r := newRig(t, cfg)
	release := c.stall(0)
	defer release()
	run := r.start(t, src)
	src.await(t, 100)
	third := message("a", "2", 1000)
	third.Partition = 2 // led by the stalled broker too
	src.give(third)
	eventually(t, "the record queued", func() bool { return r.Status().Queued == 1 })
	c.move(t, "a", 2, 1)
	src.await(t, 101)
	release()
	run.finish(src)
	checkComplete(t, c, "a", src)
}

// A broker hangs and others take over what it led: all its topics go on within seconds,
// whatever request.timeout.ms is.
func TestTopicsOfHungBrokerGoOnTogether(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(1, "a", "b", "busy"))
	c.move(t, "a", 0, 0)
	c.move(t, "b", 0, 0)
	c.move(t, "busy", 0, 1)
	cfg := c.config()
	cfg.RequestTimeout = time.Hour
	r := newRig(t, cfg)
	src := newSource(message("a", "k", 0), message("b", "k", 1), message("busy", "k", 2))
	run := r.start(t, src)
	src.await(t, 3)
	release := c.stall(0)
	defer release()
	src.give(message("a", "k", 3))
	eventually(t, "the request unanswered", func() bool { return r.Status().InFlight == 1 })
	src.give(message("b", "k", 4), message("busy", "k", 5))
	src.await(t, 4)
	c.move(t, "a", 0, 1)
	c.move(t, "b", 0, 1)
	src.await(t, 6)
	release()
	run.finish(src)
}

// The names lead to another cluster, where the producer id may be somebody else's: the
// next Run takes one there.
func TestAnotherClusterBehindTheSameName(t *testing.T) {
	t.Parallel()
	old := newCluster(t, kfake.SeedTopics(1, "a"), kfake.ClusterID("old"))
	c := newCluster(t, kfake.SeedTopics(1, "a"), kfake.ClusterID("new"))
	door := newLink(t, old.Addrs()[0])
	r := newRig(t, configFor(door.Addr()))
	src := newSource(messages("a", 10, 1)...)
	run := r.start(t, src)
	src.await(t, 10)
	taken := c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Observe: true, Count: -1})
	door.Forward(c.Addrs()[0])
	old.refuse(true)
	src.give(messages("a", 20, 1)[10:]...)
	if err := run.wait(); err == nil || !strings.Contains(err.Error(), "cluster id changed") {
		t.Fatalf("Run returned %v", err)
	}
	src.rewind()
	r.runAll(t, src)
	if n := c.end("a"); n != 10 || taken.Hits() == 0 { // the question may be asked again
		t.Errorf("%d records are there, and a new id was asked for %d times; want 10, and once at least", n, taken.Hits())
	}
}

// A broker gets a new address while its old one still answers: once the metadata
// says so, requests go to the new one.
func TestBrokerChangesAddress(t *testing.T) {
	t.Parallel()
	old, c := newCluster(t, kfake.SeedTopics(1, "a")), newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := old.config()
	cfg.MetadataMaxAge = 20 * time.Millisecond
	r := newRig(t, cfg)
	src := newSource(message("a", "k", 0))
	run := r.start(t, src)
	src.await(t, 1)
	moved := c.Addrs()[0] // Addrs blocks once the cluster is closed
	old.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		old.KeepControl()
		return metadataOf(t, req, moved), nil, true
	})
	start := time.Now()
	for n := 1; c.end("a") == 0; n++ {
		src.give(message("a", "k", n))
		src.await(t, n+1)
		if time.Since(start) > deadline {
			t.Fatal("records still go to the old address")
		}
	}
	run.finish(src)
}

// metadataOf is an answer that knows one broker, 0, and its one partition of topic a.
func metadataOf(t *testing.T, req kmsg.Request, addr string) kmsg.Response {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Error(err)
	}
	resp := req.ResponseKind().(*kmsg.MetadataResponse)
	broker := kmsg.NewMetadataResponseBroker()
	number, _ := strconv.Atoi(port)
	broker.Host, broker.Port = host, int32(number)
	topic, partition := kmsg.NewMetadataResponseTopic(), kmsg.NewMetadataResponseTopicPartition()
	topic.Topic = kmsg.StringPtr("a")
	topic.Partitions = append(topic.Partitions, partition)
	resp.Brokers, resp.Topics = append(resp.Brokers, broker), append(resp.Topics, topic)
	return resp
}

// Messages that wait cost nothing beside themselves.
func TestQueueCostsNoMemory(t *testing.T) {
	c := newCluster(t, kfake.SeedTopics(8, "a"))
	r := newRig(t, c.config())
	src := newSource()
	run := r.start(t, src)
	src.give(messages("a", 1, 1)...)
	src.await(t, 1)
	all := messages("a", 200_000, 100)
	c.refuse(true)
	before := heap()
	src.give(all...)
	eventually(t, "all queued", func() bool { return r.Status().Queued > 190_000 })
	// The test's own list of what it gave is the 8 bytes a message that are not ours,
	// grown by doubling; batches in flight are bounded.
	if grown := heap() - before; grown > 8<<20 {
		t.Errorf("200,000 waiting messages cost %d bytes", grown)
	}
	run.cancel(nil)
	_ = run.wait()
	runtime.KeepAlive(all)
}

// Whoever writes rows cannot fill the memory with names that no topic can have.
func TestInvalidTopicNamesAreNotRemembered(t *testing.T) {
	c := newCluster(t, kfake.SeedTopics(1, deadTopic), kfake.BlackholeProduce())
	r := newRig(t, c.withDeadLetters())
	src := newSource()
	run := r.start(t, src)
	before := heap()
	const rounds, each = 20, 100
	for round := range rounds {
		for i := range each {
			src.give(message(fmt.Sprintf("%d %s", round*each+i, strings.Repeat("x", 10_000)), "k", i))
		}
		src.await(t, (round+1)*each)
	}
	src.forget()
	if grown := heap() - before; grown > 10<<20 {
		t.Errorf("%d names of 10 kB cost %d bytes", rounds*each, grown)
	}
	if log := r.log.String(); len(log) > 5000 {
		t.Errorf("the log holds %d bytes", len(log))
	}
	run.finish(src)
}

func heap() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}
