package kafka_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// holdsValue answers whether a produce request holds those bytes for topic a.
func holdsValue(value string) func(kmsg.Request) bool {
	return func(req kmsg.Request) bool {
		for _, t := range req.(*kmsg.ProduceRequest).Topics {
			for _, p := range t.Partitions {
				if t.Topic == "a" && bytes.Contains(p.Records, []byte(value)) {
					return true
				}
			}
		}
		return false
	}
}

func containsAll(text string, words ...string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

// checkRecordError compares what Run returned with the record it must be about,
// and looks for all of texts in it.
func checkRecordError(t *testing.T, err error, about *kafka.Message, reason string, texts ...string) {
	t.Helper()
	var got *kafka.RecordError
	if !errors.As(err, &got) {
		t.Fatalf("Run returned %v, want a RecordError", err)
	}
	if got.Message != about || got.Reason != reason || got.Topic != about.Topic || got.Hint == "" {
		t.Errorf("got %s about message %.9s of topic %s, with the way out %q; want %s about %.9s", got.Reason, got.Message.Value, got.Topic, got.Hint, reason, about.Value)
	}
	texts = append(texts, reason, fmt.Sprintf("%q", about.Topic), fmt.Sprintf("id %q", about.ID()), fmt.Sprintf("LSN 1/%X", uint32(about.LSN)))
	if !containsAll(err.Error(), texts...) {
		t.Errorf("the error does not say all of %q: %v", texts, err)
	}
}

// checkStopped demands that everything before the bad record is acknowledged and in the
// log, and that neither it nor what follows it under its key is.
func checkStopped(t *testing.T, in brokers, topic string, src *source, bad *kafka.Message) {
	t.Helper()
	there := make(map[string]bool)
	for _, r := range readAll(t, in, topic) {
		there[string(r.Value)] = true
	}
	at := slices.Index(src.given, bad)
	for i, m := range src.given {
		if before := i < at; before || bytes.Equal(m.Key, bad.Key) {
			if src.acked[m] == 1 != before || there[string(m.Value)] != before {
				t.Errorf("message %d, where %d is bad: acknowledged %d times, in the log: %t", i, at, src.acked[m], there[string(m.Value)])
			}
		}
	}
}

// eachWay runs a test where a record that is refused stops the producer, and where it
// becomes a dead letter.
func eachWay(t *testing.T, name string, run func(t *testing.T, deadLetters bool)) {
	t.Helper()
	for way, deadLetters := range map[string]bool{"stops": false, "becomes a dead letter": true} {
		t.Run(name+" "+way, func(t *testing.T) {
			t.Parallel()
			run(t, deadLetters)
		})
	}
}

// refuses sends all that src holds, of which one record is bad, and checks what comes of it.
func refuses(t *testing.T, c *cluster, deadLetters bool, src *source, bad *kafka.Message, reason string, texts ...string) *rig {
	t.Helper()
	if !deadLetters {
		r := newRig(t, c.config())
		checkRecordError(t, r.fails(t, src), bad, reason, texts...)
		checkStopped(t, c, "a", src, bad)
		return r
	}
	r := newRig(t, c.withDeadLetters())
	topic := bad.Topic
	r.runAll(t, src)
	checkDeadLetters(t, c, src, bad)
	if letter := readAll(t, c, deadTopic)[0]; header(letter, "topic") != topic || letter.Timestamp.UnixMilli() < 0 {
		t.Errorf("the letter is for topic %q, of %v", header(letter, "topic"), letter.Timestamp)
	}
	if r.obs.count("dead letter ", reason) != 1 {
		t.Errorf("counted %v", r.obs.counts)
	}
	return r
}

// The broker rejects this record and does not say for which record: it is searched.
func TestRefusedRecordIsSearched(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "many fake brokers")
	for code, hint := range map[*kerr.Error]string{
		kerr.InvalidRecord: "cleanup.policy=compact", kerr.InvalidTimestamp: "message.timestamp.after.max.ms",
		kerr.MessageTooLarge: "max.message.bytes", kerr.RecordListTooLarge: "segment.bytes",
	} {
		for _, at := range []int{0, 499, 999} {
			eachWay(t, fmt.Sprintf("%s at %d", code.Message, at), func(t *testing.T, deadLetters bool) {
				c := newCluster(t, kfake.SeedTopics(1, "a"))
				c.Fault(kfake.Fault{Keys: produceKey, Topic: "a", Err: code, Count: -1, When: holdsValue(fmt.Sprintf("%06d", at))})
				src := newSource(messages("a", 1000, 3)...)
				r := refuses(t, c, deadLetters, src, src.given[at], code.Message, hint)
				if n := r.obs.failed(code.Message); n > 11 {
					t.Errorf("%d requests were refused, want one for each halving of 1000 records", n)
				}
				r.obs.checkSequence(t)
			})
		}
	}
}

// The broker names the records that are wrong (KIP-467): the first of them stops the
// producer, or all of them go at once.
func TestRefusedRecordIsNamedByBroker(t *testing.T) {
	t.Parallel()
	eachWay(t, "it", func(t *testing.T, deadLetters bool) {
		c := newCluster(t, kfake.SeedTopics(1, "a"))
		var refused atomic.Int32
		c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if !holdsValue("000007")(req) {
				return nil, nil, false
			}
			refused.Add(1)
			return refusal(req, kerr.InvalidRecord.Code, 9, 7, 8, 1000), nil, true
		})
		src := newSource(messages("a", 20, 1)...)
		bad := src.given[7:10]
		if deadLetters {
			newRig(t, c.withDeadLetters()).runAll(t, src)
			checkDeadLetters(t, c, src, bad...)
		} else {
			checkRecordError(t, newRig(t, c.config()).fails(t, src), bad[0], "INVALID_RECORD", "it is odd")
			checkStopped(t, c, "a", src, bad[0])
		}
		if n := refused.Load(); n != 1 {
			t.Errorf("the batch was refused %d times, want once", n)
		}
	})
}

// Of two refused records in different partitions the one that was given first counts.
func TestFirstRefusedRecordCounts(t *testing.T) {
	t.Parallel()
	c, src := twoBrokers(t)
	for _, at := range []int{100, 101} {
		c.Fault(kfake.Fault{
			Keys: produceKey, Topic: "a", Partitions: []int32{int32(at % 2)},
			Err: kerr.InvalidRecord, Count: -1, When: holdsValue(fmt.Sprintf("%06d", at)),
		})
	}
	refuses(t, c, false, src, src.given[100], "INVALID_RECORD")
}

// What no broker needs to be asked about is refused before anything is sent,
// once all that came before it is acknowledged.
func TestRefusedLocally(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		change func(*router.Record)
		reason string
		text   string
	}{
		{"too large", func(r *router.Record) { r.Value = bytes.Repeat([]byte("x"), 1<<20) }, kafka.ReasonTooLarge, "max.request.size"},
		{"no topic", func(r *router.Record) { r.Topic = "" }, kafka.ReasonTopicName, "empty"},
		{"topic with a space", func(r *router.Record) { r.Topic = "Order Item" }, kafka.ReasonTopicName, "' '"},
		{"before 1970", func(r *router.Record) { r.Timestamp = -315619200000 }, kafka.ReasonTimestamp, "-315619200000"},
		{"far future", func(r *router.Record) { r.Timestamp = kafka.MaxTimestamp + 1 }, kafka.ReasonTimestamp, "2262"},
		{"timestamp's time zone", func(r *router.Record) { r.Timestamp = kafka.MaxTimestamp + 1 }, kafka.ReasonTimestamp, "read as UTC"},
		{"no such partition", func(r *router.Record) { r.Partition = 3 }, kafka.ReasonNoPartition, "0 to 2"},
	} {
		eachWay(t, c.name, func(t *testing.T, deadLetters bool) {
			cl := newCluster(t, kfake.SeedTopics(3, "a"))
			src := newSource(messages("a", 100, 10)...)
			bad := src.given[50]
			c.change(&bad.Record)
			refuses(t, cl, deadLetters, src, bad, c.reason, c.text)
		})
	}
}

// The largest record that Java's producer would send is sent, one byte more is not.
func TestLargestRecord(t *testing.T) {
	t.Parallel()
	// 61 of batch and 21 of record overhead, key "k", value length, no headers
	const largest = 1<<20 - 61 - 21 - 2 - 3 - 1
	for _, more := range []int{0, 1} {
		c := newCluster(t, kfake.SeedTopics(1, "a"))
		src := newSource(&kafka.Message{Record: router.Record{Topic: "a", Partition: -1, Key: []byte("k"), Value: make([]byte, largest+more)}})
		src.close()
		if err := newRig(t, c.config()).start(t, src).wait(); (err != nil) != (more > 0) {
			t.Errorf("%d bytes: Run returned %v", largest+more, err)
		}
	}
}

// A batch above the topic's own limit is cut smaller, in order, and the smaller
// limit is kept.
func TestSplit(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.create(t, "a", 1, "max.message.bytes", "20000")
	r := newRig(t, c.config())
	src := newSource(messages("a", 20_000, 10)...)
	r.runAll(t, src)
	checkOnce(t, c, "a", src)
	r.obs.checkSequence(t)
	if n := r.obs.failed("MESSAGE_TOO_LARGE"); n == 0 || n > 10 {
		t.Errorf("%d batches were refused as too large, want one for each halving", n)
	}
}

// One record above the topic's limit, among others that pass.
func TestRecordLargerThanTopicAllows(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.create(t, "a", 1, "max.message.bytes", "20000")
	src := newSource(messages("a", 1000, 10)...)
	bad := src.given[700]
	bad.Value = make([]byte, 30_000)
	refuses(t, c, false, src, bad, "MESSAGE_TOO_LARGE", "bytes", "kafka-configs")
}

// The error names the record by id and LSN and shows nothing of its content.
func TestErrorShowsNoContent(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, c.config())
	c.Fault(kfake.Fault{Keys: produceKey, Err: kerr.InvalidRecord, Count: -1})
	m := message("a", "secret-key", 1)
	m.Value = []byte("secret-value")
	if text := r.fails(t, newSource(m)).Error() + r.log.String(); strings.Contains(text, "secret") {
		t.Errorf("content of the record shows: %s", text)
	}
}

// The broker rejects the whole batch without naming a record.
func TestSearchBlamesOnlyTheRejectedRecordAtEachPlaceOfABatch(t *testing.T) {
	t.Parallel()
	const records = 3
	for _, code := range []*kerr.Error{kerr.InvalidRecord, kerr.MessageTooLarge} {
		for at := range records {
			eachWay(t, fmt.Sprintf("%s at %d", code.Message, at), func(t *testing.T, deadLetters bool) {
				c := newCluster(t, kfake.SeedTopics(1, "a"))
				src := newSource(messages("a", records, 1)...)
				bad := src.given[at]
				c.Fault(kfake.Fault{Keys: produceKey, Topic: "a", Err: code, Count: -1, When: holdsValue(string(bad.Value))})
				refuses(t, c, deadLetters, src, bad, code.Message)
			})
		}
	}
}
