package verify_test

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/internal/verify"
)

// fill delivers events in their order, with keys from 100 on.
func (m *model) fill(events int) {
	for i := range events {
		m.deliver(m.insert(100 + i%50))
	}
}

func (m *model) run(t *testing.T, config verify.Config) *verify.Report {
	t.Helper()
	config.Source, config.Kafka = m, m
	report, err := verify.Run(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// requireGrowth compares the rows and records that a job reads at two sizes, of which the second is ten times the first.
func requireGrowth(t *testing.T, factor float64, size int, reads func(size int) int) {
	t.Helper()
	if small, large := reads(size), reads(10*size); float64(large) > factor*float64(small) {
		t.Errorf("it read %d rows and records, and %d at ten times the size; want at most %v times as many", small, large, factor)
	}
}

func TestFullAuditIsLinearAndFindsStaleKeysAtAnyDistance(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	requireGrowth(t, 12, 1000, func(size int) int {
		m := newModel(verify.DeclaredOrder)
		m.tempDir = dir
		m.deliver(m.insert(1))
		m.fill(size / 2)
		for range size / 2 { // more events of one key than fit into memory
			m.deliver(m.insert(1))
		}
		m.deliver(m.rows[0], header(verify.ResentHeader, "true"))
		m.onRead = func() {
			if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
				t.Fatalf("a crash would leave %v behind (%v)", files, err)
			}
			m.onRead = func() {}
		}
		if got, want := m.audit(t, 300), (verify.Counts{Rows: size + 1, Matching: size, Stale: 1, Duplicates: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		return m.visited
	})
}

func TestAuditSaysThatItHasNoTemporaryFile(t *testing.T) {
	t.Parallel()
	m := newModel(verify.DeclaredOrder)
	m.fill(100)
	var warnings []string
	report := m.run(t, verify.Config{ChunkRows: 30, TempDir: os.DevNull, Warn: func(text string) { warnings = append(warnings, text) }})
	if report.Total.Matching != 100 || len(warnings) != 1 || !strings.Contains(warnings[0], "TMPDIR") {
		t.Errorf("got %+v and the warnings %q", report.Total, warnings)
	}
}

func TestRepeatedIDIsNamedAtAnyDistance(t *testing.T) {
	t.Parallel()
	m := newModel(verify.DeclaredOrder)
	m.fill(100)
	m.rows = append(m.rows, m.rows[6])
	if _, err := verify.Run(t.Context(), verify.Config{Source: m, Kafka: m, ChunkRows: 30}); err == nil || !strings.Contains(err.Error(), `have the id "7"`) {
		t.Errorf("got %v", err)
	}
}

func TestProgressEstimatesTheRemainingTime(t *testing.T) {
	t.Parallel()
	m := newModel(verify.DeclaredOrder)
	m.fill(20_000)
	var reports []verify.Progress
	m.run(t, verify.Config{Full: true, Progress: func(p verify.Progress) { reports = append(reports, p) }})
	if len(reports) != 3 || reports[1].Records > 0 || !strings.HasSuffix(reports[1].String(), " left") || reports[2].Remaining <= 0 {
		t.Errorf("got %+v, want estimates while the rows and the records are read", reports)
	}
}

func TestFindingAnEventDoesNotGrowWithItsTopic(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		timeColumn string
		clockLead  uint32 // in seconds, and so in records
		selected   func(rows []verify.Row) []verify.Row
	}{
		"old event":             {"created_at", 0, func(rows []verify.Row) []verify.Row { return rows[len(rows)/2:][:1] }},
		"newest events":         {"created_at", 0, func(rows []verify.Row) []verify.Row { return rows[len(rows)-200:] }},
		"clock far ahead":       {"created_at", 1500, func(rows []verify.Row) []verify.Row { return rows[100:101] }},
		"without a time column": {"", 0, func(rows []verify.Row) []verify.Row { return rows[len(rows)-1:] }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			size := 5000
			if tc.clockLead > 0 {
				size = 12_000
			}
			requireGrowth(t, 1.5, size, func(size int) int {
				m := newModel(verify.DeclaredOrder)
				m.table.TimeColumn = tc.timeColumn
				m.fill(size)
				m.rows = tc.selected(m.rows)
				m.rows[0].Created += tc.clockLead
				report := m.run(t, verify.Config{})
				topic, offset := report.Topics[0], m.rows[0].Rank-1
				if report.Total.Matching != len(m.rows) || len(topic.Read) != 1 || offset < topic.Read[0].First || offset > topic.Read[0].Last {
					t.Errorf("got %+v, want a match at offset %d", topic, offset)
				}
				return m.visited
			})
		})
	}
}

func TestSearchGivesTheVerdictsOfAFullRead(t *testing.T) {
	t.Parallel()
	partial := 0
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 2))
		m := newDeadLetterModel()
		m.table.TimeColumn = []string{"", "created_at", "created_at"}[random.IntN(3)]
		var selected []verify.Row
		var later []func()
		m.fill(2000 + random.IntN(3000))
		for range 1 + random.IntN(4) {
			row := m.insert(random.IntN(2))
			resend := func() { m.resend([]verify.Row{row}) }
			switch random.IntN(12) {
			case 0: // lost
			case 1:
				later = append(later, func() { m.deliver(row) })
			case 2:
				m.deadLetter(row)
			case 3:
				m.deadLetter(row)
				later = append(later, resend)
			case 4:
				m.deliver(row)
				later = append(later, resend)
			case 5:
				m.deliver(row)
				later = append(later, func() { m.dead.now = m.now; m.dead.deliver(row, header(verify.ResentHeader, "true")) })
			default:
				m.deliver(row)
			}
			selected = append(selected, row)
		}
		m.fill(random.IntN(2) * 3000)
		for _, do := range later {
			do()
		}
		m.rows, m.offsets.Start = selected, random.Int64N(2)*100

		verdicts := func(full bool) (statuses []verify.Status) {
			config := m.config(oneChunk)
			config.Full = full
			report, err := verify.Run(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}
			if !report.Topics[0].ReadAll {
				partial++
			}
			for _, e := range report.Events {
				statuses = append(statuses, e.Status)
			}
			return statuses
		}
		if diff := cmp.Diff(verdicts(true), verdicts(false)); diff != "" {
			t.Errorf("seed %d (-full +search):\n%s", seed, diff)
		}
	}
	if partial < 10 {
		t.Errorf("only %d searches ended before they had read everything", partial)
	}
}

func TestSelectionOfManyRowsCountsLaterDuplicates(t *testing.T) {
	t.Parallel()
	m := newModel(verify.DeclaredOrder)
	m.table.TimeColumn = "created_at"
	m.fill(15_000)
	m.rows = m.rows[10_000:][:21]
	for _, row := range m.rows {
		m.deliver(row)
	}
	if report := m.run(t, verify.Config{}); report.Total.Duplicates != 21 || report.Topics[0].ReadAll {
		t.Error(textOf(t, report))
	}
}

func TestRedriveCompletesARunThatWasInterruptedLongAgo(t *testing.T) {
	t.Parallel()
	m := newDeadLetterModel()
	rows := []verify.Row{m.insert(1), m.insert(1), m.insert(1)}
	m.deadLetter(rows[0])
	m.deliver(rows[1])
	m.deliver(rows[2])
	m.fill(1500)
	m.resend(rows[:2])
	m.now = m.now.Add(time.Hour)
	m.fill(3000)
	if _, plan := m.plan(t, 0); !slices.Equal(ids(m.selected(plan)), ids(rows[2:])) {
		t.Errorf("selected %v, want %v", ids(m.selected(plan)), ids(rows[2:]))
	}
}
