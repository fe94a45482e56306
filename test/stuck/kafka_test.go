package stuck_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// kafkaPath leads the relays of one cell to the common broker. A fault of its link spares the other cells, and all consumers.
type kafkaPath struct {
	cluster *kafkaserver.Cluster
	link    *faultproxy.Proxy
}

// startKafka starts one broker, with a listener for each cell.
func startKafka(t *testing.T, cells int) (paths []kafkaPath) {
	t.Helper()
	links, listeners := map[string]*faultproxy.Proxy{}, map[string]kafkaserver.Listener{}
	for i := range cells {
		name := fmt.Sprint("CELL", i)
		links[name] = faultproxy.New(t, "")
		listeners[name] = kafkaserver.Listener{Proxies: []string{links[name].Addr()}}
	}
	cluster := kafkatest.New(t, kafkaserver.Config{Listeners: listeners})
	for name, link := range links {
		link.Forward(cluster.ListenerAddrs(name)[0])
		paths = append(paths, kafkaPath{cluster, link})
	}
	return paths
}

func (r *rig) createBlockedTopic() {
	r.t.Helper()
	const partitions = 2
	kafkatest.Topic(r.t, r.kafka.cluster, r.Topic(blocked), partitions)
}

// producers returns the producer ids under which Kafka has stored each event that the consumer has read, by event id.
func (r *rig) producers() map[string][]int64 {
	r.t.Helper()
	count, _ := r.Consumer.Count()
	producers := map[string][]int64{}
	for _, record := range kafkatest.Read(r.t, r.Brokers(), kafkatest.Count(count), r.Topic(healthy), r.Topic(blocked)) {
		if record.ProducerID < 0 {
			r.t.Fatal("a record has no producer id, so its sender is unknown")
		}
		if id := kafkatest.Header(record, "id"); !slices.Contains(producers[id], record.ProducerID) {
			producers[id] = append(producers[id], record.ProducerID)
		}
	}
	return producers
}
