package verify_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/verify"
)

// redrive does what the command does, and returns its last plan.
func (m deadLetterModel) redrive(t *testing.T, chunkRows int) *verify.Plan {
	t.Helper()
	redrive, plan := m.plan(t, chunkRows)
	for round := 0; plan.DeadLetters+plan.Overtaken > 0; round++ {
		m.resend(m.selected(plan))
		var err error
		if plan, err = redrive.PlanOvertaken(t.Context(), m); err != nil || round > 2 {
			t.Fatalf("round %d: %v", round, err)
		}
	}
	return plan
}

// history describes what happens between the events and their redrive.
type history struct {
	positions bool
	deletes   bool // some delivered rows
	backlog   bool // all records have one timestamp
}

// writeHistory corrects half of the dead letters, and returns the id of each key's newest event.
func (m deadLetterModel) writeHistory(random *rand.Rand, h history) (newest map[string]string) {
	newest = map[string]string{}
	var kept, updated []verify.Row
	for n := range 40 {
		row := m.insert(random.IntN(8))
		newest[string(row.Key)] = string(row.ID)
		if h.backlog {
			m.now = m.now.Add(-time.Second)
		}
		if random.IntN(4) > 0 {
			if m.deliver(row); !h.deletes || random.IntN(3) > 0 {
				kept = append(kept, row)
			}
			continue
		}
		m.deadLetter(row)
		if random.IntN(2) == 0 {
			m.dead.log[len(m.dead.log)-1].Value = []byte("before the correction")
			if !h.positions {
				row.Rank, row.Txn = int64(1000-n), uint32(1000-n)
				updated = slices.Insert(updated, 0, row)
				continue
			}
		}
		kept = append(kept, row)
	}
	m.rows = slices.Concat(kept, updated)
	return newest
}

func TestRedriveEndsEachKeyOnItsNewestEventOrNamesIt(t *testing.T) {
	t.Parallel()
	for seed := range uint64(64) {
		random := rand.New(rand.NewPCG(seed, 3))
		h := history{positions: seed&1 != 0, deletes: seed&2 != 0, backlog: seed&4 != 0}
		m := newDeadLetterModel()
		if !h.positions {
			m.table = verify.Table{Order: verify.NoOrder}
		}
		newest := m.writeHistory(random, h)
		chunkRows := []int{10, oneChunk}[random.IntN(2)]
		_, interrupted := m.plan(t, chunkRows)
		rows := m.selected(interrupted)
		m.resend(rows[:random.IntN(len(rows)+1)])

		named := m.redrive(t, chunkRows).DoubtfulKeys
		last := map[string]string{}
		for _, r := range m.log {
			last[string(r.Key)] = string(r.Headers[len(r.Headers)-1].Value)
		}
		for key, id := range newest {
			isNamed := slices.ContainsFunc(named, func(k verify.StaleKey) bool { return k.Key == key })
			hasRow := slices.Contains(ids(m.rows), id)
			if (last[key] != id && !isNamed) || (isNamed && hasRow && !h.backlog) {
				t.Errorf("seed %d, %+v: key %s ends on %s, its newest event is %s, and the plan names %v", seed, h, key, last[key], id, named)
			}
		}
		before := len(m.log)
		if m.redrive(t, chunkRows); len(m.log) > before {
			t.Errorf("seed %d, %+v: another run sent %d events", seed, h, len(m.log)-before)
		}
	}
}

func TestDeadLetterWaitsForEarlierEventsOfItsKey(t *testing.T) {
	t.Parallel()
	m := newDeadLetterModel()
	m.insert(1)
	m.rows[0].Pending = true
	m.deadLetter(m.insert(1))
	m.deadLetter(m.insert(2))
	if _, plan := m.plan(t, oneChunk); !slices.Equal(ids(m.selected(plan)), []string{"3"}) || plan.Postponed != 1 {
		t.Errorf("selected %v, and postponed %d", ids(m.selected(plan)), plan.Postponed)
	}
	m.deliver(m.rows[0])
	if m.redrive(t, oneChunk); m.staleKeys() > 0 {
		t.Error("a key is stale after the relay has caught up")
	}
}

func TestRedriveRepeatsADeadLetterThatTheRelayHasReplayed(t *testing.T) {
	t.Parallel()
	for _, setup := range []string{"listed", "listed and expired", "unlisted", "no positions"} {
		m := newDeadLetterModel()
		older, dead := m.insert(1), m.insert(1)
		m.deliver(older)
		m.deadLetter(dead)
		m.resend(m.rows[1:])
		m.now = m.now.Add(time.Minute) // the relay restarts before both events
		m.deliver(older)
		m.deadLetter(dead)
		switch setup {
		case "listed and expired":
			m.dead.offsets.Start = m.dead.offsets.End
			fallthrough
		case "listed":
			dead.OpenAt = dead.Rank
			m.rows = []verify.Row{dead} // the audit starts at its position
		case "no positions":
			m.table, m.rows[1].Txn = verify.Table{Order: verify.TransactionOrder}, older.Txn
		}
		if plan := m.redrive(t, oneChunk); m.staleKeys() > 0 || plan.Doubtful > 0 {
			t.Errorf("%s: %d stale keys, and the plan names %v", setup, m.staleKeys(), plan.DoubtfulKeys)
		}
	}
}
