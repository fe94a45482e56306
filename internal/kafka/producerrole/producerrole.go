// Package producerrole has the settings of a relay's producers that the released kafka.Config has no field for.
package producerrole

import "github.com/outbox-relay/outbox-relay/internal/kafka/brokerlist"

// Role describes a producer's place in a relay. The zero value is a producer of events that stands alone.
type Role struct {
	// Brokers is shared with the relay's other Kafka clients.
	Brokers *brokerlist.List
	// SingleKey says that all records have the same key, so that a topic needs only one partition.
	SingleKey bool
}
