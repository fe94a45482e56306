package kafkaread

import (
	"strings"

	"github.com/rcrowley/go-metrics"
)

// disableFetchMeter occupies the name of a meter that sarama registers in go-metrics' global
// registry while it sizes a fetch request, whatever registry is configured. A real meter would
// start a goroutine that never ends.
func disableFetchMeter(topic string) {
	metrics.GetOrRegister("consumer-fetch-rate-for-topic-"+strings.ReplaceAll(topic, ".", "_"), metrics.NilMeter{})
}
