package progress_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// provenDead returns the rows that stay listed if these positions have a copy, and false without a proof.
func (l *leader) provenDead(t *testing.T, copied []int64, duplicated ...int64) (listed []int64, proven bool) {
	t.Helper()
	states, err := l.store.RedriveStates(t.Context(), l.conn)
	if err != nil {
		t.Fatal(err)
	}
	set, err := l.store.WithoutFiller(t.Context(), l.conn, states[l.row.OID], progress.Copies{All: cursor.FromArrays(copied, copied), Duplicated: duplicated})
	if err == nil && set != "" {
		err = l.conn.QueryRow(t.Context(), `SELECT ARRAY(SELECT position FROM outbox WHERE position <@ $1::text::int8multirange ORDER BY 1)`, set).Scan(&listed)
	}
	if err != nil {
		t.Fatal(err)
	}
	return listed, set != ""
}

// The dead letters arrive in any order, so many of them fall into ranges that are already joined.
func TestFillerIsProvenOnlyWithEveryCopy(t *testing.T) {
	t.Parallel()
	const rows = 3000
	l, random := newLeader(t), rand.New(rand.NewPCG(1, 2))
	l.db.Exec(t, `TRUNCATE outbox; CREATE INDEX ON outbox (position); INSERT INTO outbox (position) SELECT generate_series(1, 3000)`)
	if _, err := l.conn.Exec(t.Context(), `SET jit = off; SET enable_seqscan = off`); err != nil { // as in the relay's sessions
		t.Fatal(err)
	}
	l.row.Cursor = cursor.Cursor{Done: rows}
	stored, dead := progress.NewStoredRow(&l.row), map[int64]bool{3: true}
	for round := range 6 {
		for len(dead) < 300+100*round {
			if position := 1 + random.Int64N(rows); !dead[position] {
				dead[position] = true
				l.tracker.Add(l.row.OID, position)
			}
		}
		l.write(t, &stored, round%2 == 0)
		l.write(t, &stored, round%2 == 0) // without new dead letters
		want := slices.Sorted(maps.Keys(dead))
		if got, _ := l.provenDead(t, want); !slices.Equal(got, want) {
			t.Fatalf("round %d: the proof leaves %v, want %v", round, got, want)
		}
		for range 5 {
			copied, lost := slices.Clone(want), random.IntN(len(want))
			copied[lost]++ // a neighbor's record keeps the number of copies right
			if _, proven := l.provenDead(t, copied); proven {
				t.Fatalf("round %d: there is a proof without the copy of position %d", round, want[lost])
			}
		}
	}
}

func TestFillerIsProvenAfterACrashHasDuplicatedDeadLetters(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	l.db.Exec(t, `TRUNCATE outbox; INSERT INTO outbox (position) SELECT generate_series(1, 1000)`)
	l.row.Cursor = cursor.Cursor{Done: 1000}
	stored := progress.NewStoredRow(&l.row)
	var dead []int64
	for position := int64(3); position < 900; position += 3 {
		dead = append(dead, position)
	}
	duplicated := []int64{897, 894, 896, 900} // the first two were stored before the crash
	for _, batch := range [][]int64{dead, duplicated} {
		for _, position := range batch {
			l.tracker.Add(l.row.OID, position)
		}
		l.write(t, &stored, false)
	}
	dead = slices.Sorted(slices.Values(append(dead, 896, 900)))
	if got, _ := l.provenDead(t, dead, duplicated...); !slices.Equal(got, dead) {
		t.Errorf("the proof leaves %v, want %v", got, dead)
	}
	if _, proven := l.provenDead(t, slices.Delete(dead, 100, 101), duplicated...); proven {
		t.Error("there is a proof despite a missing copy")
	}
}

// After a reset of the sequence, a position that was filler can belong to an event that was never delivered.
func TestFormerFillerCannotHideADeadLetter(t *testing.T) {
	t.Parallel()
	const joined, filler = "{[1000,1003)}", 1001
	for name, unlist := range map[string]func(*testing.T, *leader){
		"the leader forgets deleted rows": func(t *testing.T, l *leader) {
			if err := l.store.ForgetDeleted(t.Context(), l.conn, l.row.OID, joined); err != nil {
				t.Fatal(err)
			}
		},
		"a redrive of release 7 closes them": func(t *testing.T, l *leader) {
			l.db.Exec(t, `UPDATE outbox_relay SET state = state || jsonb_build_object('dead', (state ->> 'dead')::int8multirange - '`+joined+`')`+mine)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLeader(t)
			l.db.Exec(t, `TRUNCATE outbox; INSERT INTO outbox (position) SELECT generate_series(1, 999)`)
			l.row.Cursor = cursor.Cursor{Done: filler + 1}
			stored := progress.NewStoredRow(&l.row)
			var copied []int64
			for n := range int64(199) {
				copied = append(copied, 3+3*n)
			}
			for _, position := range append([]int64{filler - 1, filler + 1}, copied...) {
				l.tracker.Add(l.row.OID, position)
			}
			l.write(t, &stored, false)
			unlist(t, l)

			l.db.Exec(t, `INSERT INTO outbox (position) VALUES (1001)`)
			l.tracker.Add(l.row.OID, filler)
			l.write(t, &stored, false)
			if listed, proven := l.provenDead(t, copied); proven && !slices.Contains(listed, filler) {
				t.Error("a dead letter without a copy counts as filler")
			}
		})
	}
}

func TestJoinedRangesAreForgottenOnceAllTheirRowsAreDeleted(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	stored := progress.NewStoredRow(&l.row)
	for n := range int64(300) {
		l.tracker.Add(l.row.OID, 3+3*n)
	}
	l.write(t, &stored, false)
	if err := l.store.ForgetDeleted(t.Context(), l.conn, l.row.OID, "{[3,901)}"); err != nil {
		t.Fatal(err)
	}
	l.requireKey(t, "dead", "absent")
	l.requireKey(t, "filler", "absent")
}
