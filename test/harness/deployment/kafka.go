package deployment

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

type brokers struct {
	bootstrap string
	down      atomic.Bool
	fake      *kfake.Cluster // nil without Config.FakeKafka
}

var errKafkaDown = errors.New("the broker is down")

func (d *Deployment) startKafka() {
	d.t.Helper()
	var topics []string
	for _, schema := range d.config.Schemas {
		topics = append(topics, d.Topic(schema))
	}
	if d.config.FakeKafka {
		var cluster *kfake.Cluster
		d.kafka.bootstrap, cluster = kafkatest.NewFake(d.t, partitions, topics)
		d.kafka.fake = cluster
		cluster.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
			cluster.KeepControl()
			return nil, errKafkaDown, d.kafka.down.Load()
		})
	} else {
		cluster := d.config.Kafka
		if cluster == nil {
			cluster = kafkatest.Shared(d.t)
		}
		d.kafka.bootstrap = cluster.Bootstrap()
		for _, topic := range topics {
			kafkatest.Topic(d.t, cluster, topic, partitions)
		}
	}
	d.Consumer = d.Read(topics...)
}

// Read starts a consumer of topics, which may appear later.
func (d *Deployment) Read(topics ...string) *judge.Consumer {
	d.t.Helper()
	consumer, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: strings.Split(d.kafka.bootstrap, ","), Topics: topics})
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(consumer.Close)
	return consumer
}

// SetKafkaDown makes the broker close the connection of every request, or ends that.
func (d *Deployment) SetKafkaDown(down bool) {
	d.t.Helper()
	if !d.config.FakeKafka {
		d.t.Fatal("SetKafkaDown requires Config.FakeKafka")
	}
	d.kafka.down.Store(down)
}

// RejectRecords makes the broker answer every produce request with a retriable error, until accept is called.
func (d *Deployment) RejectRecords() (accept func()) {
	d.t.Helper()
	if !d.config.FakeKafka {
		d.t.Fatal("RejectRecords requires Config.FakeKafka")
	}
	return d.kafka.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas, Count: -1}).Remove
}

// RejectTopic is RejectRecords for one topic, which the broker reports as missing.
func (d *Deployment) RejectTopic(topic string) (accept func()) {
	d.t.Helper()
	if !d.config.FakeKafka {
		d.t.Fatal("RejectTopic requires Config.FakeKafka")
	}
	return d.kafka.fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: topic, Err: kerr.UnknownTopicOrPartition, Count: -1}).Remove
}

// FreezeKafka makes the broker accept connections without answering any request, until thaw is called or the test ends.
func (d *Deployment) FreezeKafka() (thaw func()) {
	d.t.Helper()
	if !d.config.FakeKafka {
		d.t.Fatal("FreezeKafka requires Config.FakeKafka")
	}
	frozen, thaw := context.WithCancel(d.t.Context())
	d.kafka.fake.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		<-frozen.Done()
		return nil, nil, false
	})
	return thaw
}

// Brokers returns the addresses of the Kafka cluster.
func (d *Deployment) Brokers() []string { return strings.Split(d.kafka.bootstrap, ",") }
