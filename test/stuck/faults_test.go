package stuck_test

import "github.com/outbox-relay/outbox-relay/test/harness/faultproxy"

// fault keeps events from reaching the blocked topic, which does not exist before begin.
type fault struct {
	name               string
	begin, end         func(*rig)
	sparesHealthyTopic bool
}

var faults = []*fault{missingTopic, unreachableKafka}

var missingTopic = &fault{
	name:               "missing topic",
	begin:              func(*rig) {},
	end:                (*rig).createBlockedTopic,
	sparesHealthyTopic: true,
}

var unreachableKafka = &fault{
	name: "unreachable Kafka",
	begin: func(r *rig) {
		r.createBlockedTopic()
		r.kafka.link.Refuse(true)
		r.kafka.link.Cut(faultproxy.RST)
	},
	end: func(r *rig) { r.kafka.link.Heal() },
}
