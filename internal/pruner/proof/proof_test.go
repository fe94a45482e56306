package proof_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// TestProvenInSQL compares what PostgreSQL makes of the condition with the plain meaning of the numbers, before and after
// they wrapped.
func TestProvenInSQL(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	known, limited := relation(t, conn, "known"), relation(t, conn, "limited")
	const seed = 1
	r := rand.New(rand.NewPCG(seed, 2))
	for range 300 {
		newest := proof.XID(1000 + r.Uint64N(3<<32))
		back := func(most uint64) proof.XID { return newest - proof.XID(r.Uint64N(min(most, uint64(newest)-3))) }
		const reach = 1 << 31
		to := back(1000 << r.IntN(24))
		from := to - proof.XID(r.Uint64N(uint64(to)-2))
		limit := []proof.XID{0, back(1000 << r.IntN(21))}[r.IntN(2)]
		row := back(reach - 1)
		if r.IntN(2) == 0 { // at an edge
			row = []proof.XID{from, from - 1, to, to - 1, max(limit, 3)}[r.IntN(5)]
		}
		if newest-row >= reach || row < 3 || row > newest {
			continue
		}
		l := &proof.Ledger{Slots: map[string]*proof.Slot{"a": {Ranges: []proof.Range{{From: 1, To: 1}, {From: from, To: to}}}},
			Leaves: map[uint32]proof.Leaf{limited: {From: limit, Node: limited}, known: {Node: known}}, Newest: newest}
		want := row >= from && row < to && row >= limit
		ask := func(condition string, table uint32) (got bool) {
			t.Helper()
			sql := fmt.Sprintf(`SELECT %s FROM (SELECT '%d'::text::xid AS xmin, %d::oid AS tableoid) t`, condition, uint64(row)%(1<<32), table)
			if err := conn.QueryRow(t.Context(), sql).Scan(&got); err != nil {
				t.Fatalf("%s: %v", sql, err)
			}
			return got
		}
		condition := l.Proven()
		if got := ask(condition, limited); got != want {
			t.Fatalf("seed %d: row %d in [%d,%d), leaf from %d, newest %d: %v, want %v\n%s", seed, row, from, to, limit, newest, got, want, condition)
		}
		if ask(condition, known+1) {
			t.Fatal("a row of an unknown leaf is proven")
		}
		if got := ask(l.Before(to), known); got != (row < to) {
			t.Fatalf("seed %d: row %d before %d, newest %d: %v", seed, row, to, newest, got)
		}
		if got := ask(to.Before(), known); got != (row < to) && to-row < reach {
			t.Fatalf("seed %d: row %d before %d: %v", seed, row, to, got)
		}
	}
}

// While a relay is down, the newest mark does not advance.
func TestOldMarkProvesNoNewRowByItsPosition(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	oid := relation(t, conn, "outbox")
	const newest = 7 << 30
	for mark, want := range map[proof.XID]bool{newest: true, newest - 3<<30: false} {
		l := &proof.Ledger{Slots: map[string]*proof.Slot{"a": {}}, Leaves: map[uint32]proof.Leaf{oid: {Node: oid}}, Marks: []proof.Mark{{To: mark}}, Newest: newest}
		sql := fmt.Sprintf(`SELECT %s FROM (SELECT '%d'::text::xid AS xmin, %d::oid AS tableoid) t`,
			l.ProvenWith(proof.RowEvidence{Positioned: map[string]string{"a": "true"}}), uint32((newest-1)%(1<<32)), oid)
		var got bool
		if err := conn.QueryRow(t.Context(), sql).Scan(&got); err != nil || got != want {
			t.Errorf("with a mark at %d: got %v (%v), want %v", mark, got, err, want)
		}
	}
}

// relation makes a table and returns its OID, which is its file node too as long as it is not rewritten.
func relation(t *testing.T, conn *pgx.Conn, name string) (oid uint32) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), `CREATE TABLE `+name+` ()`); err != nil {
		t.Fatal(err)
	}
	if err := conn.QueryRow(t.Context(), `SELECT to_regclass($1)::oid`, name).Scan(&oid); err != nil {
		t.Fatal(err)
	}
	return oid
}

func TestProvenNeedsEverySlotAndTheSameTable(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	oid := relation(t, conn, "outbox")
	a, b := &proof.Slot{Ranges: []proof.Range{{From: 10, To: 20}}}, &proof.Slot{Ranges: []proof.Range{{From: 15, To: 30}}}
	tests := []struct {
		name  string
		slots map[string]*proof.Slot
		node  uint32
		row   int
		want  bool
	}{
		{"one slot", map[string]*proof.Slot{"a": a}, oid, 12, true},
		{"not both", map[string]*proof.Slot{"a": a, "b": b}, oid, 12, false},
		{"both", map[string]*proof.Slot{"a": a, "b": b}, oid, 15, true},
		{"one without ranges", map[string]*proof.Slot{"a": a, "c": {}}, oid, 15, false},
		{"a table that was rewritten", map[string]*proof.Slot{"a": a}, oid + 1, 12, false},
	}
	for _, tt := range tests {
		l := &proof.Ledger{Slots: tt.slots, Leaves: map[uint32]proof.Leaf{oid: {Node: tt.node}}, Newest: 100}
		var got bool
		sql := fmt.Sprintf(`SELECT %s FROM (SELECT '%d'::text::xid AS xmin, %d::oid AS tableoid) t`, l.Proven(), tt.row, oid)
		if err := conn.QueryRow(t.Context(), sql).Scan(&got); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		if got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}
