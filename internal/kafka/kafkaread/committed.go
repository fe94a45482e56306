package kafkaread

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/IBM/sarama"
)

// page is the useful content of one fetch response.
type page struct {
	committed []*sarama.RecordBatch
	next      int64 // the offset after the last complete batch of any kind
	truncated bool  // the response ends inside a batch
}

// filterCommitted drops control batches and aborted batches. Brokers return both even with
// read_committed, along with the first offset of each aborted transaction.
func filterCommitted(block *sarama.FetchResponseBlock) (page, error) {
	upcoming := block.AbortedTransactions
	slices.SortFunc(upcoming, func(a, b *sarama.AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	aborted := map[int64]bool{} // by producer id
	fetched := page{truncated: block.Partial}
	for _, records := range block.RecordsSet {
		batch := records.RecordBatch
		if batch == nil { // the message format of Kafka 0.10, which has no headers
			return page{}, sarama.ErrUnsupportedForMessageFormat
		}
		if batch.PartialTrailingRecord {
			fetched.truncated = true
			break
		}
		fetched.next = batch.LastOffset() + 1
		for len(upcoming) > 0 && upcoming[0].FirstOffset < fetched.next {
			aborted[upcoming[0].ProducerID] = true
			upcoming = upcoming[1:]
		}
		switch {
		case isAbortMarker(batch):
			delete(aborted, batch.ProducerID)
		case batch.Control, batch.IsTransactional && aborted[batch.ProducerID]:
		default:
			fetched.committed = append(fetched.committed, batch)
		}
	}
	return fetched, nil
}

// isAbortMarker decodes a control record's key: a version and a type of two bytes each.
func isAbortMarker(batch *sarama.RecordBatch) bool {
	if !batch.Control || len(batch.Records) == 0 {
		return false
	}
	key := batch.Records[0].Key
	return len(key) >= 4 && sarama.ControlRecordType(binary.BigEndian.Uint16(key[2:])) == sarama.ControlRecordAbort
}
