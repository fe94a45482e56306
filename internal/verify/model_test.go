package verify_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/internal/verify"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// model is a table and a topic of one partition, in which retention and compaction can strike at any
// offset. test/e2e covers the real servers.
type model struct {
	table   verify.Table
	rows    []verify.Row
	log     []kafkaread.Record
	offsets kafkaread.Range
	policy  string
	now     time.Time
	onAwait func()
	onRead  func()
	tempDir string
	visited int // rows and records
}

func newModel(order verify.Order) *model {
	return &model{
		table:   verify.Table{Order: order},
		policy:  "delete",
		now:     time.Now().Add(-100 * time.Hour),
		onAwait: func() {},
		onRead:  func() {},
	}
}

// insert adds a row in a transaction of its own, a second after the previous one.
func (m *model) insert(key int) verify.Row {
	n := len(m.rows) + 1
	m.now = m.now.Add(time.Second)
	row := verify.Row{Table: &m.table, ID: fmt.Append(nil, n), Key: fmt.Append(nil, key), Rank: int64(n), Txn: uint32(n)}
	row.Record = &router.Record{Topic: "events", Partition: router.ByKey, Key: row.Key, Headers: []router.Header{{Key: "id", Value: row.ID}}}
	if m.table.TimeColumn != "" {
		row.Created = uint32(m.now.Add(time.Minute).Unix()) // the database's clock is ahead
	}
	m.rows = append(m.rows, row)
	return row
}

func (m *model) deliver(row verify.Row, headers ...*sarama.RecordHeader) {
	headers = append(headers, &sarama.RecordHeader{Key: []byte("id"), Value: row.ID})
	if kafka.IsRestamped(m.now.UnixMilli()) { // the producer avoids such a time too
		m.now = m.now.Add(time.Millisecond)
	}
	m.log = append(m.log, kafkaread.Record{Offset: m.offsets.End, Timestamp: m.now, Key: row.Key, Headers: headers})
	m.offsets.End++
}

// write delivers the events of four overlapping writers that lock their key.
func (m *model) write(random *rand.Rand, events, keys int) {
	var open []verify.Row
	for range events {
		key := random.IntN(keys)
		i := slices.IndexFunc(open, func(row verify.Row) bool { return string(row.Key) == fmt.Sprint(key) })
		if i < 0 && len(open) == 4 {
			i = random.IntN(len(open))
		}
		if i >= 0 {
			m.deliver(open[i])
			open = slices.Delete(open, i, i+1)
		}
		open = append(open, m.insert(key))
	}
	for _, row := range open {
		m.deliver(row)
	}
}

// staleKeys counts the keys whose last record is not their last row.
func (m *model) staleKeys() (stale int) {
	newest, last := map[string]string{}, map[string]string{}
	for _, row := range m.rows {
		newest[string(row.Key)] = string(row.ID)
	}
	for _, r := range m.log {
		last[string(r.Key)] = string(r.Headers[len(r.Headers)-1].Value)
	}
	for key, id := range newest {
		if last[key] != id {
			stale++
		}
	}
	return stale
}

func (m *model) compact() {
	m.policy = "compact"
	last := map[string]int64{}
	for _, r := range m.log {
		last[string(r.Key)] = r.Offset
	}
	m.log = slices.DeleteFunc(m.log, func(r kafkaread.Record) bool { return last[string(r.Key)] != r.Offset })
}

func (m *model) audit(t *testing.T, chunkRows int) verify.Counts {
	t.Helper()
	report, err := verify.Run(t.Context(), verify.Config{Source: m, Kafka: m, ChunkRows: chunkRows, TempDir: m.tempDir})
	if err != nil {
		t.Fatal(err)
	}
	return report.Total
}

func (m *model) Scan(_ context.Context, visit func(*verify.Row) error) error {
	for i := range m.rows {
		m.visited++
		if err := visit(&m.rows[i]); err != nil {
			return err
		}
	}
	return nil
}

func (m *model) AwaitDelivery(context.Context) error {
	m.onAwait()
	return nil
}

func (m *model) Count(context.Context, *verify.Table, string) (int, error) { return len(m.rows), nil }

func (m *model) Estimate(context.Context) (int, error) { return len(m.rows), nil }

// UnlistFiller proves nothing, as with a progress row that has no checksum.
func (m *model) UnlistFiller(context.Context, verify.Config) error { return nil }

// Listed returns a view of the table.
func (m *model) Listed() verify.Source {
	view := *m
	view.rows = slices.DeleteFunc(slices.Clone(m.rows), func(row verify.Row) bool { return row.OpenAt == 0 })
	return &view
}

func (m *model) Bookmarks() []string { return []string{""} }

// Where selects too much, as the condition for a table without a position column does.
func (m *model) Where(map[string]string) verify.Source { return m }

func (m *model) OffsetAt(_ context.Context, _ kafkaread.Partition, at time.Time) (int64, error) {
	for _, r := range m.log {
		if r.Offset >= m.offsets.Start && r.Timestamp.UnixMilli() >= at.UnixMilli() {
			return r.Offset, nil
		}
	}
	return m.offsets.End, nil
}

func (m *model) Partitions(_ context.Context, topic string) ([]kafkaread.Partition, error) {
	return []kafkaread.Partition{{Topic: topic}}, nil
}

func (m *model) TopicConfig(context.Context, string, ...string) (map[string]string, error) {
	if m.policy == "" {
		return nil, sarama.ErrTopicAuthorizationFailed
	}
	return map[string]string{"cleanup.policy": m.policy, "delete.retention.ms": "86400000"}, nil
}

func (m *model) Offsets(context.Context, kafkaread.Partition) (kafkaread.Range, error) {
	return m.offsets, nil
}

func (m *model) Ends(context.Context, string) ([]int64, error) { return []int64{m.offsets.End}, nil }

func (m *model) Read(_ context.Context, _ kafkaread.Partition, offsets kafkaread.Range, visit func(kafkaread.Record) error) error {
	for _, r := range m.log {
		if r.Offset < max(offsets.Start, m.offsets.Start) || r.Offset >= offsets.End {
			continue
		}
		m.visited++
		if err := visit(r); err != nil {
			return err
		}
		m.onRead()
	}
	return nil
}
