package kafka

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
)

// class is what a broker's answer means for the batch that it was given for.
type class int

const (
	retriable     class = iota // send the same batch again, later
	outdated                   // the same, and ask who leads the partition now
	accepted                   // every record of the batch is in the log
	lostProducer               // the broker knows our identity or sequence no more: take a new identity
	tooLarge                   // smaller batches may pass
	recordRefused              // at least one record of the batch can never pass
	suspect                    // damaged on the way, or as recordRefused: it turns out by sending it again
	topicRefused               // no record can ever pass to a topic of this name
	denied                     // nor to this topic, until somebody grants the right
	misconfigured              // nor to any, until somebody changes the configuration
)

// classify answers one question: what does this code mean for its batch? A code
// that is not known here is retriable: a record may be sent twice or wait, but
// is never given up for a reason that nobody understood.
func classify(code sarama.KError) class {
	switch code {
	case sarama.ErrNoError,
		sarama.ErrDuplicateSequenceNumber: // this very batch was appended before
		return accepted
	case sarama.ErrOutOfOrderSequenceNumber,
		sarama.ErrInvalidProducerEpoch,
		sarama.ErrInvalidProducerIDMapping,
		sarama.ErrUnknownProducerID, // expired, or its segment was deleted
		sarama.ErrProducerFenced:
		return lostProducer
	case sarama.ErrMessageSizeTooLarge,
		sarama.ErrMessageSetSizeTooLarge:
		return tooLarge
	case sarama.ErrInvalidRecord, // for one: no key on a compacted topic
		sarama.ErrInvalidTimestamp:
		return recordRefused
	case sarama.ErrInvalidMessage:
		// CORRUPT_MESSAGE is a checksum that does not fit, and mends itself; but brokers
		// before Kafka 2.4 have no INVALID_RECORD and answer it for a missing key too.
		return suspect
	case sarama.ErrInvalidTopic:
		return topicRefused
	case sarama.ErrTopicAuthorizationFailed:
		return denied
	case sarama.ErrClusterAuthorizationFailed,
		sarama.ErrTransactionalIDAuthorizationFailed,
		sarama.ErrUnsupportedCompressionType,
		sarama.ErrUnsupportedForMessageFormat,
		sarama.ErrUnsupportedVersion,
		sarama.ErrUnsupportedSASLMechanism,
		sarama.ErrSASLAuthenticationFailed,
		sarama.ErrSecurityDisabled,
		sarama.ErrInvalidRequiredAcks:
		return misconfigured
	case sarama.ErrUnknownTopicOrPartition,
		sarama.ErrLeaderNotAvailable,
		sarama.ErrNotLeaderForPartition,
		sarama.ErrBrokerNotAvailable,
		sarama.ErrReplicaNotAvailable,
		sarama.ErrNetworkException,
		sarama.ErrKafkaStorageError, // the log directory failed; another broker takes over
		sarama.ErrLogDirNotFound,
		sarama.ErrListenerNotFound,
		sarama.ErrFencedLeaderEpoch,
		sarama.ErrUnknownLeaderEpoch,
		sarama.ErrPreferredLeaderNotAvailable,
		sarama.ErrEligibleLeadersNotAvailable,
		sarama.ErrElectionNotNeeded,
		unknownTopicID, inconsistentTopicID, newLeaderElected, rebootstrapRequired:
		return outdated
	}
	return retriable
}

// classifyBatch refines classify for a failed batch. Several codes can describe either a record or
// the broker's condition, and a record is blamed only on evidence.
func classifyBatch(p *partition, failure *outcome) class {
	const firstWithInvalidRecord = 8 // the produce version of Kafka 2.4
	code := failure.block.Err
	switch code {
	case sarama.ErrDuplicateSequenceNumber: // see outcome.acknowledges
		return lostProducer
	case sarama.ErrPolicyViolation, // Event Hubs when it throttles, Redpanda in recovery mode
		sarama.ErrInvalidTopic, // Redpanda while a topic migrates
		sarama.ErrInvalidMessage:
	default:
		return classify(code)
	}
	switch {
	case len(wrongOnes(failure.block, p.batch.n)) > 0:
		return recordRefused
	case code == sarama.ErrInvalidTopic && p.topic.internal:
		return topicRefused
	case code == sarama.ErrInvalidMessage && failure.version < firstWithInvalidRecord && p.batch.hasNullKey():
		return suspect
	}
	return retriable
}

// creationBarred answers whether a code says that a topic is not made until somebody
// does something. After others it may be, or it is there already.
func creationBarred(code sarama.KError) bool {
	return slices.Contains([]sarama.KError{
		sarama.ErrTopicAuthorizationFailed, sarama.ErrClusterAuthorizationFailed,
		sarama.ErrPolicyViolation, sarama.ErrInvalidPartitions,
		sarama.ErrInvalidConfig, sarama.ErrInvalidRequest, sarama.ErrUnsupportedVersion,
	}, code)
}

// Codes that sarama has no names for.
const (
	unknownTopicID      sarama.KError = 100
	inconsistentTopicID sarama.KError = 103
	newLeaderElected    sarama.KError = 108
	rebootstrapRequired sarama.KError = 129
)

// codeName is the name that Kafka's protocol guide gives to a code. The set is
// bounded, so it may label a metric.
func codeName(code sarama.KError) string {
	switch known := kerr.TypedErrorForCode(int16(code)); {
	case known == nil:
		return "NONE"
	case code == sarama.ErrNotLeaderForPartition:
		return "NOT_LEADER_OR_FOLLOWER" // as Kafka has renamed it
	case known.Code == int16(code):
		return known.Message
	}
	return "UNKNOWN_CODE"
}

// The results of reasonOf on which the producer branches. They are also released values of metric labels.
const (
	reasonNetwork = "network"
	reasonTimeout = "timeout"
)

// reasonOf puts an error into a bounded set of names.
func reasonOf(err error) string {
	code := brokersCode(err)
	var config *ConfigError
	var netErr net.Error
	var garbled sarama.PacketDecodingError
	switch {
	case code == sarama.ErrSASLAuthenticationFailed, code == sarama.ErrUnsupportedSASLMechanism:
		return "authentication"
	case errors.As(err, &code):
		return codeName(code)
	case errors.As(err, &config):
		return "configuration"
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded),
		errors.As(err, &netErr) && netErr.Timeout():
		return reasonTimeout
	case errors.Is(err, sarama.ErrIncompleteResponse), errors.As(err, &garbled):
		return "protocol"
	}
	return reasonNetwork
}
