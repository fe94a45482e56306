package health

import (
	"slices"
	"time"
)

// markStuckTopics flags the topics that a problem of Kafka affects. Waiting alone does not show that: while a
// backlog drains, a healthy topic has old events too, but its acknowledgements are recent.
func (s *Status) markStuckTopics() {
	for name, topic := range s.Topics {
		waitingSince := slices.MaxFunc([]time.Time{s.Since, topic.LastAck, topic.Oldest}, time.Time.Compare)
		topic.Stuck = s.Kafka.Problem != "" && topic.Waiting > 0 && s.age(waitingSince) > retryGrace
		s.Topics[name] = topic
	}
}
