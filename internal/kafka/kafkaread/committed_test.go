package kafkaread

import (
	"slices"
	"testing"

	"github.com/IBM/sarama"
)

// transactionLog builds a fetch response with one record in each batch.
type transactionLog struct {
	block     sarama.FetchResponseBlock
	open      map[int64][]int64 // the offsets of each producer's open transaction
	committed []int64
}

func (l *transactionLog) appendBatch(producer int64) *sarama.RecordBatch {
	batch := &sarama.RecordBatch{
		FirstOffset:     int64(len(l.block.RecordsSet)),
		ProducerID:      producer,
		IsTransactional: true,
		Records:         []*sarama.Record{{}},
	}
	l.block.RecordsSet = append(l.block.RecordsSet, &sarama.Records{RecordBatch: batch})
	return batch
}

func (l *transactionLog) write(producer int64) {
	l.open[producer] = append(l.open[producer], l.appendBatch(producer).FirstOffset)
}

// end appends a marker. Like a broker, it lists aborted transactions in the order of their markers.
func (l *transactionLog) end(producer int64, result sarama.ControlRecordType) {
	marker := l.appendBatch(producer)
	marker.Control, marker.Records[0].Key = true, []byte{0, 0, 0, byte(result)}
	if offsets := l.open[producer]; result == sarama.ControlRecordCommit {
		l.committed = append(l.committed, offsets...)
	} else if len(offsets) > 0 {
		l.block.AbortedTransactions = append(l.block.AbortedTransactions, &sarama.AbortedTransaction{ProducerID: producer, FirstOffset: offsets[0]})
	}
	delete(l.open, producer)
}

func TestOnlyCommittedBatchesAreReadInEveryInterleavingOfTwoProducers(t *testing.T) {
	t.Parallel()
	steps := []struct {
		name string
		do   func(*transactionLog)
	}{
		{"1 writes", func(l *transactionLog) { l.write(1) }},
		{"1 commits", func(l *transactionLog) { l.end(1, sarama.ControlRecordCommit) }},
		{"1 aborts", func(l *transactionLog) { l.end(1, sarama.ControlRecordAbort) }},
		{"2 writes", func(l *transactionLog) { l.write(2) }},
		{"2 commits", func(l *transactionLog) { l.end(2, sarama.ControlRecordCommit) }},
		{"2 aborts", func(l *transactionLog) { l.end(2, sarama.ControlRecordAbort) }},
	}
	// Each digit of a number in base 6 selects a step.
	const length, histories = 5, 6 * 6 * 6 * 6 * 6
	for number := range histories {
		log := transactionLog{open: map[int64][]int64{}}
		var history []string
		for digits := number; len(history) < length; digits /= len(steps) {
			step := steps[digits%len(steps)]
			step.do(&log)
			history = append(history, step.name)
		}
		if len(log.open) > 0 { // a broker returns nothing beyond the last stable offset
			continue
		}
		fetched, err := filterCommitted(&log.block)
		var got []int64
		for _, batch := range fetched.committed {
			got = append(got, batch.FirstOffset)
		}
		slices.Sort(log.committed)
		if err != nil || !slices.Equal(got, log.committed) || fetched.next != length {
			t.Fatalf("%q: read the offsets %v, want %v (next offset: %d, error: %v)", history, got, log.committed, fetched.next, err)
		}
	}
}

func TestTruncatedBatchIsFetchedAgain(t *testing.T) {
	t.Parallel()
	var log transactionLog
	log.appendBatch(1)
	log.appendBatch(1).PartialTrailingRecord = true
	if fetched, err := filterCommitted(&log.block); err != nil || len(fetched.committed) != 1 || fetched.next != 1 || !fetched.truncated {
		t.Errorf("got %+v and error %v, want a truncated page that ends after the first batch", fetched, err)
	}
}

// A receipt that is read twice could skip two identical events, although only one of them was committed.
func TestAdjacentRangesVisitEachRecordOfABatchOnce(t *testing.T) {
	t.Parallel()
	batch := &sarama.RecordBatch{FirstOffset: 10, Records: []*sarama.Record{{OffsetDelta: 0}, {OffsetDelta: 1}, {OffsetDelta: 2}}}
	var got []int64
	for _, offsets := range []Range{{Start: 10, End: 11}, {Start: 11, End: 13}} {
		err := visitBatch(batch, offsets, func(r Record) error {
			got = append(got, r.Offset)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if want := []int64{10, 11, 12}; !slices.Equal(got, want) {
		t.Errorf("visited the offsets %v, want %v", got, want)
	}
}
