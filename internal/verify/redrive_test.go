package verify_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/internal/verify"
)

const deadTopic = "dead"

// deadLetterModel adds a dead-letter topic to a model.
type deadLetterModel struct {
	*model
	dead *model // only its log is used
}

func newDeadLetterModel() deadLetterModel {
	m := deadLetterModel{model: newModel(verify.DeclaredOrder), dead: newModel(verify.NoOrder)}
	m.table.PositionColumn = "position"
	return m
}

func (m deadLetterModel) topic(name string) *model {
	if name == deadTopic {
		return m.dead
	}
	return m.model
}

func (m deadLetterModel) Offsets(ctx context.Context, p kafkaread.Partition) (kafkaread.Range, error) {
	return m.topic(p.Topic).Offsets(ctx, p)
}

func (m deadLetterModel) Ends(ctx context.Context, topic string) ([]int64, error) {
	return m.topic(topic).Ends(ctx, topic)
}

func (m deadLetterModel) Read(ctx context.Context, p kafkaread.Partition, offsets kafkaread.Range, visit func(kafkaread.Record) error) error {
	return m.topic(p.Topic).Read(ctx, p, offsets, visit)
}

// deadLetter writes a row's dead letter at the current time.
func (m deadLetterModel) deadLetter(row verify.Row) {
	m.dead.now = m.now
	m.dead.deliver(row)
}

func (m deadLetterModel) config(chunkRows int) verify.Config {
	return verify.Config{Source: m, Kafka: m, DeadLetterTopic: deadTopic, Connector: "ours", ChunkRows: chunkRows}
}

func (m deadLetterModel) plan(t *testing.T, chunkRows int) (*verify.Redrive, *verify.Plan) {
	t.Helper()
	redrive, err := verify.NewRedrive(t.Context(), m.config(chunkRows))
	if err != nil {
		t.Fatal(err)
	}
	plan, err := redrive.Plan(t.Context(), m)
	if err != nil {
		t.Fatal(err)
	}
	return redrive, plan
}

func (m deadLetterModel) selected(plan *verify.Plan) (rows []verify.Row) {
	selects := plan.Selector()
	for _, row := range m.rows {
		if selects(&row) {
			rows = append(rows, row)
		}
	}
	return rows
}

func (m deadLetterModel) resend(rows []verify.Row) {
	for _, row := range rows {
		m.deliver(row, header(verify.ResentHeader, "true"))
	}
}

func header(key, value string) *sarama.RecordHeader {
	return &sarama.RecordHeader{Key: []byte(key), Value: []byte(value)}
}

// writeWithDeadLetters returns the rows that a redrive must send, and the number of dead letters without a row.
func (m deadLetterModel) writeWithDeadLetters(random *rand.Rand) (want []verify.Row, gone int) {
	affected := map[string]bool{}
	for range 100 {
		row := m.insert(random.IntN(15))
		switch n := random.IntN(30); {
		case n == 0:
			m.dead.deliver(row)
			m.dead.deliver(row) // a duplicate after a crash
			m.rows[len(m.rows)-1].Table = nil
			gone++
			continue
		case n < 3:
			m.dead.deliver(row)
			affected[string(row.Key)] = true
		default:
			m.deliver(row)
		}
		if affected[string(row.Key)] {
			want = append(want, row)
		}
	}
	m.dead.deliver(verify.Row{ID: []byte("of another service")}, header("__connect.errors.connector.name", "theirs"))
	return want, gone
}

func (m deadLetterModel) prune() {
	m.rows = slices.DeleteFunc(m.rows, func(row verify.Row) bool { return row.Table == nil })
}

func ids(rows []verify.Row) (list []string) {
	for _, row := range rows {
		list = append(list, string(row.ID))
	}
	return list
}

func TestRedriveSendsDeadLettersAndLaterEventsOnce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := newDeadLetterModel()
		want, gone := m.writeWithDeadLetters(random)
		for key := range 15 {
			m.insert(key)
			m.rows[len(m.rows)-1].Pending = true
		}
		m.prune()
		chunkRows := 40 + random.IntN(100)
		_, plan := m.plan(t, chunkRows)
		if got := m.selected(plan); !slices.Equal(ids(got), ids(want)) || plan.Gone != gone {
			t.Fatalf("seed %d: selected %v with %d gone, want %v with %d", seed, ids(got), plan.Gone, ids(want), gone)
		}
		m.resend(want)
		if _, plan = m.plan(t, chunkRows); len(m.selected(plan)) > 0 || plan.Gone != gone {
			t.Fatalf("seed %d: the second run selected %v with %d gone", seed, ids(m.selected(plan)), plan.Gone)
		}
	}
}

func TestRedriveEndsEachKeyOnItsNewestEvent(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		m := newDeadLetterModel()
		want, _ := m.writeWithDeadLetters(random)
		live := []verify.Row{m.insert(random.IntN(15)), m.insert(random.IntN(15)), m.insert(random.IntN(15))}
		m.prune()
		m.rows = m.rows[:len(m.rows)-len(live)]
		m.resend(want[:random.IntN(len(want)+1)]) // an interrupted run

		redrive, plan := m.plan(t, oneChunk)
		rows := m.selected(plan)
		for _, row := range live { // they overtake the resend
			m.rows = append(m.rows, row)
			m.deliver(row)
		}
		m.resend(rows)
		overtaken, err := redrive.PlanOvertaken(t.Context(), m)
		if err != nil {
			t.Fatal(err)
		}
		again := m.selected(overtaken)
		m.resend(again)
		if got := m.audit(t, oneChunk); got.Matching != len(m.rows) || m.staleKeys() > 0 || len(again) > len(live) {
			t.Fatalf("seed %d: %+v and %d stale keys after %v were sent again", seed, got, m.staleKeys(), ids(again))
		}
	}
}

func TestSmallSelectionsAreLocated(t *testing.T) {
	t.Parallel()
	m := newDeadLetterModel()
	m.deliver(m.insert(1))
	m.resend(m.rows)
	m.dead.deliver(m.insert(2), header("__connect.errors.exception.message", "RECORD_TOO_LARGE: 2 MB"))
	m.insert(3)
	m.insert(4)
	m.rows[3].Pending = true
	for len(m.rows) < 20 {
		m.deliver(m.insert(5))
	}
	report, err := verify.Run(t.Context(), m.config(oneChunk))
	if err != nil || len(report.Events) != 20 {
		t.Fatalf("got %+v, %v", report, err)
	}
	for i, want := range []verify.Status{"delivered", "dead_lettered", "missing", "pending", "delivered"} {
		if got := report.Events[i]; got.Status != want || got.ID != string(m.rows[i].ID) {
			t.Errorf("got %+v, want the status %s", got, want)
		}
	}
	if records := report.Events[0].Records; len(records) != 2 || records[0].Resent || !records[1].Resent || records[1].Offset != 1 {
		t.Errorf("the first event has the records %+v", records)
	}
	if dead := report.Events[1].DeadLetters; len(dead) != 1 || dead[0].Topic != deadTopic || dead[0].Reason != "RECORD_TOO_LARGE: 2 MB" {
		t.Errorf("the second event has the dead letters %+v", dead)
	}
	m.deliver(m.insert(5))
	if report, err = verify.Run(t.Context(), m.config(oneChunk)); err != nil || report.Events != nil {
		t.Errorf("for 21 rows: %+v, %v", report, err)
	}
}

func TestAuditOfACorrectedRowPointsToTheRedrive(t *testing.T) {
	t.Parallel()
	for _, hasDeadLetter := range []bool{true, false} {
		m := newDeadLetterModel()
		row := m.insert(1)
		if hasDeadLetter {
			m.deadLetter(row)
		}
		row.Record.Value = []byte("corrected")
		report, err := verify.Run(t.Context(), m.config(oneChunk))
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		if err := report.Text(&text); err != nil {
			t.Fatal(err)
		}
		if report.Total.Missing != 1 || report.ExitCode != 3 || strings.Contains(text.String(), "-resend dead-letters") != hasDeadLetter {
			t.Errorf("with a dead letter: %t; exit code %d:\n%s", hasDeadLetter, report.ExitCode, &text)
		}
	}
}

func TestRecordWithTheSameIDDoesNotDeliverADeadLetter(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*kafkaread.Record){
		"other key":   func(r *kafkaread.Record) { r.Key = []byte("other") },
		"other value": func(r *kafkaread.Record) { r.Value = []byte("other") },
		"resent": func(r *kafkaread.Record) {
			r.Value, r.Headers = []byte("other"), append(r.Headers, header(verify.ResentHeader, "true"))
		},
	} {
		m := newDeadLetterModel()
		row := m.insert(1)
		m.deliver(row)
		change(&m.log[0])
		m.now = m.now.Add(time.Second)
		m.deadLetter(row)
		report, err := verify.Run(t.Context(), m.config(oneChunk))
		if err != nil {
			t.Fatal(err)
		}
		if text := textOf(t, report); !strings.Contains(text, `OK: 0 matching and 1 in the dead-letter topic. Dead letters that were not resent: 1 (id "1").`) {
			t.Errorf("%s:\n%s", name, text)
		}
		if plan := m.redrive(t, oneChunk); len(m.log) != 2 || plan.Doubtful > 0 {
			t.Errorf("%s: %d records, and the stale keys %v", name, len(m.log), plan.DoubtfulKeys)
		}
	}
}

func TestResentRecordIsFoundWhateverItsTimestamp(t *testing.T) {
	t.Parallel()
	m := newDeadLetterModel()
	m.dead.now = time.Now()
	m.dead.deliver(m.insert(1))
	m.resend(m.rows)
	m.fill(5000)
	m.rows = m.rows[:1]
	if _, plan := m.plan(t, oneChunk); plan.DeadLetters > 0 {
		t.Error("the redrive sends it again")
	}
	if report, err := verify.Run(t.Context(), m.config(oneChunk)); err != nil || report.Total.Matching != 1 {
		t.Errorf("got %+v, %v", report, err)
	}
}

func TestRedriveCountsOnlyUndeliveredEventsAsGone(t *testing.T) {
	t.Parallel()
	m := newDeadLetterModel()
	for key := range 3 {
		m.deadLetter(m.insert(key))
	}
	m.resend(m.rows[:2])
	m.log[1].Value = []byte("corrected")
	m.deliver(m.insert(0))
	m.rows = m.rows[3:]
	if _, plan := m.plan(t, oneChunk); plan.Gone != 1 || !slices.Equal(plan.GoneExamples, []string{"3"}) {
		t.Errorf("%d are gone: %v", plan.Gone, plan.GoneExamples)
	}
}
