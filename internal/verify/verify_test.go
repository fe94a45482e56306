package verify_test

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/verify"
)

const oneChunk = 1000

func TestCleanupNeverCausesMissingEvents(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := newModel(verify.Order(random.IntN(3)))
		if random.IntN(2) == 0 {
			m.table.TimeColumn = "created_at"
		}
		m.write(random, 200, 1+random.IntN(100))
		for range random.IntN(3) {
			m.deliver(m.rows[random.IntN(len(m.rows))], &sarama.RecordHeader{Key: []byte(verify.ResentHeader)})
		}
		stale := m.staleKeys()
		if random.IntN(2) == 0 {
			m.compact()
		}
		expire := func() { m.offsets.Start = random.Int64N(m.offsets.End + 1); m.onRead = func() {} }
		switch random.IntN(4) {
		case 0:
			m.onRead = expire
		case 1:
			m.policy = "" // no DescribeConfigs ACL
		default:
			expire()
		}
		m.rows = m.rows[random.IntN(20) : 200-random.IntN(20)] // pruned, and outside the condition
		random.Shuffle(len(m.rows), func(i, j int) { m.rows[i], m.rows[j] = m.rows[j], m.rows[i] })
		if seed%2 == 0 {
			m.tempDir = os.DevNull // so it works in chunks
		}
		if got := m.audit(t, 70+random.IntN(300)); got.Matching+got.Undecidable+got.Stale != len(m.rows) || got.Stale > stale {
			t.Errorf("seed %d: %+v", seed, got)
		}
	}
}

func TestHoleIsFoundDespiteRetention(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		table    verify.Table
		retained int
		holeKey  int
		missing  int
	}{
		"older event of the key":        {verify.Table{Order: verify.DeclaredOrder}, 12, 0, 5},
		"older events of the partition": {verify.Table{Order: verify.TransactionOrder}, 100, -1, 5},
		"time column":                   {verify.Table{TimeColumn: "created_at"}, 12, -1, 5},
		"no evidence":                   {verify.Table{}, 100, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newModel(verify.NoOrder)
			m.table = tc.table
			m.write(rand.New(rand.NewPCG(1, 0)), 50+tc.retained, 3)
			for range 5 {
				m.insert(tc.holeKey)
			}
			m.offsets.Start = 50
			want := verify.Counts{Rows: len(m.rows), Matching: tc.retained, Missing: tc.missing, Undecidable: 55 - tc.missing}
			for _, chunkRows := range []int{oneChunk, 30} {
				if got := m.audit(t, chunkRows); got != want {
					t.Errorf("%d rows in memory: got %+v, want %+v", chunkRows, got, want)
				}
			}
		})
	}
}

// No selected row has a record that would show how far the database's clock is ahead.
func TestTimeIsEvidenceWithoutMatchingRecords(t *testing.T) {
	t.Parallel()
	m := newModel(verify.NoOrder)
	m.table.TimeColumn = "created_at"
	m.deliver(m.insert(1))
	m.deliver(m.insert(2))
	m.now = m.now.Add(2 * time.Hour)
	m.insert(3)
	m.offsets.Start = 1
	m.rows = slices.Delete(m.rows, 1, 2)
	if got, want := m.audit(t, oneChunk), (verify.Counts{Rows: 2, Missing: 1, Undecidable: 1, OnlyInKafka: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestLostNewestEventIsFoundDespiteCompaction(t *testing.T) {
	t.Parallel()
	m := newModel(verify.DeclaredOrder)
	m.table.TimeColumn = "created_at"
	m.insert(3) // old enough for a tombstone to have removed its key
	m.now = time.Now().Add(-time.Hour)
	m.deliver(m.insert(1))
	m.deliver(m.insert(1))
	m.insert(1)
	m.insert(2)
	m.compact()
	if got, want := m.audit(t, oneChunk), (verify.Counts{Rows: 5, Matching: 1, Missing: 2, Undecidable: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestCountsDoNotDependOnChunkSize(t *testing.T) {
	t.Parallel()
	for i, chunkRows := range []int{7, 7, 50, 50, 100, 100, oneChunk} {
		m := newModel(verify.DeclaredOrder)
		if i%2 == 1 {
			m.tempDir = os.DevNull // so it works in chunks
		}
		m.deliver(m.insert(0))
		late := m.insert(0)
		m.insert(0)
		m.write(rand.New(rand.NewPCG(1, 0)), 98, 10)
		m.onAwait = func() { m.deliver(late) }
		m.deliver(m.rows[60])
		m.rows[90].Record.Value = []byte{} // Kafka has null
		m.rows = m.rows[1:]
		// The late event and the duplicate each end a key.
		want := verify.Counts{Rows: 100, Matching: 96, Stale: 2, Missing: 1, Different: 1, Duplicates: 1, OnlyInKafka: 1}
		if got := m.audit(t, chunkRows); got != want {
			t.Errorf("chunks of %d rows: got %+v, want %+v", chunkRows, got, want)
		}
	}
}

func TestSummaryMentionsOtherEventsOnlyIfThereAreAny(t *testing.T) {
	t.Parallel()
	for rows, want := range map[int]bool{10: false, 11: true} {
		report := verify.Report{ExitCode: verify.ExitUndecidable, Total: verify.Counts{Rows: rows, Undecidable: 10}}
		if got := report.Summary(); strings.Contains(got, "the others") != want {
			t.Errorf("%d rows: %s", rows, got)
		}
	}
}
