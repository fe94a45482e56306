package producerrole

import "time"

// LingeringOwner is an optional interface of a kafka.Message's Owner. It keeps the producer from waiting for all of
// linger.ms after the source has already used a part of it.
type LingeringOwner interface {
	// LingerStart returns when the message began to wait. It is not before the start of an earlier message.
	LingerStart() (start time.Time, known bool)
}
