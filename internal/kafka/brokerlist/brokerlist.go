// Package brokerlist remembers a cluster's brokers for all Kafka clients of one relay, so that none of them depends on
// the bootstrap servers once another has reached the cluster.
package brokerlist

import (
	"slices"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// List holds the addresses from the latest metadata. The zero value is empty. It is safe for concurrent use.
type List struct {
	mu      sync.Mutex
	addrs   []string
	resized time.Time
}

// Learn replaces the addresses. A broker that is still starting can list none, which changes nothing.
func (l *List) Learn(brokers []*sarama.Broker) {
	if len(brokers) == 0 {
		return
	}
	addrs := make([]string, len(brokers))
	for i, broker := range brokers {
		addrs[i] = broker.Addr()
	}
	l.replace(addrs)
}

// Copy replaces the addresses with those of another list.
func (l *List) Copy(other *List) { l.replace(other.After(nil)) }

func (l *List) replace(addrs []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(addrs) != len(l.addrs) {
		l.resized = time.Now()
	}
	l.addrs = addrs
}

// Resized returns when the list last got another number of brokers.
func (l *List) Resized() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.resized
}

// After returns the bootstrap servers and then the learned brokers, each once.
func (l *List) After(bootstrap []string) (addrs []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, addr := range slices.Concat(bootstrap, l.addrs) {
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// Request returns a metadata request for the brokers alone.
func Request(version sarama.KafkaVersion) *sarama.MetadataRequest {
	req := sarama.NewMetadataRequest(version, nil)
	req.Topics = []string{} // the constructor turns an empty list into nil, which requests all topics
	return req
}
