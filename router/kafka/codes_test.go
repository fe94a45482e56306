package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
)

// fate is what becomes of a batch that is answered with a code.
type fate int

const (
	repeated fate = iota // as it is, and counts as a failure
	renewed              // under a new epoch
	taken                // it is in the log already
	refused              // one of its records is to blame
	held                 // until somebody grants a right or changes the configuration
)

// fates are those of codes that are no reason to send the same batch again.
var fates = map[*kerr.Error]fate{
	kerr.DuplicateSequenceNumber: taken,

	kerr.OutOfOrderSequenceNumber: renewed, kerr.InvalidProducerEpoch: renewed, kerr.InvalidProducerIDMapping: renewed,
	kerr.UnknownProducerID: renewed, kerr.ProducerFenced: renewed,

	kerr.MessageTooLarge: refused, kerr.RecordListTooLarge: refused, kerr.InvalidRecord: refused, kerr.InvalidTimestamp: refused,

	kerr.TopicAuthorizationFailed: held, kerr.ClusterAuthorizationFailed: held, kerr.TransactionalIDAuthorizationFailed: held,
	kerr.InvalidRequiredAcks: held, kerr.UnsupportedSaslMechanism: held, kerr.UnsupportedVersion: held, kerr.UnsupportedForMessageFormat: held,
	kerr.SecurityDisabled: held, kerr.SaslAuthenticationFailed: held, kerr.UnsupportedCompressionType: held,
}

// TestEveryCodeOfABroker: nothing is lost, sent twice or out of order whatever a produce request is answered with, and
// all that may pass is tried again.
func TestEveryCodeOfABroker(t *testing.T) {
	t.Parallel()
	codes := []*kerr.Error{{Message: "UNKNOWN_CODE", Code: 12345}} // of a later Kafka
	for code := int16(1); code < 137; code++ {
		codes = append(codes, kerr.TypedErrorForCode(code))
	}
	const each = 20
	c, src, all := newCluster(t, kfake.SeedTopics(2, "a")), newSource(), messages("a", each*len(codes), each)
	r := newRig(t, c.config())
	run, given := r.start(t, src), 0
	for _, code := range codes {
		name := code.Message
		if code == kerr.NotLeaderForPartition {
			name = "NOT_LEADER_OR_FOLLOWER" // as Kafka has renamed it
		}
		fault := kfake.Fault{Keys: produceKey, Topic: "a", Err: code, Count: 4}
		switch fates[code] {
		case repeated:
		case renewed:
			fault.Count = 1
		default:
			t.Run(name, func(t *testing.T) { testLastingCode(t, fault, name) })
			continue
		}
		met := c.Fault(fault)
		src.give(all[given : given+each]...)
		given += each
		src.await(t, given)
		if met.Hits() != fault.Count || r.obs.failed(name) < fault.Count {
			t.Errorf("%s: %d of %d faults were met, and counted as %v", name, met.Hits(), fault.Count, r.obs.counts)
		}
		if got, want := r.obs.count("rebuilt ", name) > 0, fates[code] == renewed; got != want {
			t.Errorf("%s: a new epoch: %t, want %t", name, got, want)
		}
	}
	run.finish(src)
	checkOnce(t, c, "a", src)
}

// testLastingCode answers with a code after which the same batch is not simply sent again.
func testLastingCode(t *testing.T, fault kfake.Fault, name string) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(2, "a", "b"))
	r, src := newRig(t, c.config()), newSource(messages("b", 100, 20)...)
	fault.Topic, fault.Count = "b", -1
	met := c.Fault(fault)
	switch fates[fault.Err] {
	case refused:
		checkRecordError(t, r.fails(t, src), src.given[0], name)
	case held:
		r.waits(t, c, met.Remove, name)
	case taken: // which the fake broker has not
		r.runAll(t, src)
	}
}

// A batch that arrives damaged a few times is not refused.
func TestDamageOnTheWayIsRepeated(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a", deadTopic))
	r := newRig(t, c.withDeadLetters())
	c.Fault(kfake.Fault{Keys: produceKey, Topic: "a", Err: kerr.CorruptMessage, Count: 4})
	src := newSource(messages("a", 100, 3)...)
	r.runAll(t, src)
	checkDeadLetters(t, c, src)
}

// Event Hubs rejects an unsupported codec with this code.
func TestUnsupportedMessageFormatNamesCompressionIfItIsOn(t *testing.T) {
	t.Parallel()
	for codec, named := range map[string]bool{"none": false, "lz4": true} {
		c := newCluster(t, kfake.SeedTopics(1, "a"))
		cfg := c.config()
		cfg.CompressionType = codec
		fault := c.Fault(kfake.Fault{Keys: produceKey, Topic: "a", Err: kerr.UnsupportedForMessageFormat, Count: -1})
		r, src := newRig(t, cfg), newSource(messages("a", 1, 1)...)
		run := r.start(t, src)
		r.troubled(t, "UNSUPPORTED_FOR_MESSAGE_FORMAT", "log.message.format.version")
		if got := r.Status().LastError; strings.Contains(got, "compression.type") != named {
			t.Errorf("with the codec %s: %s", codec, got)
		}
		fault.Remove()
		run.finish(src)
	}
}
