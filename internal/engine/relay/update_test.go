package relay_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// everything is a publication as Debezium makes it: with all operations.
const everything = `CREATE PUBLICATION outbox FOR TABLE outbox`

// With REPLICA IDENTITY FULL the old row holds what the new one leaves out, and
// the key is still the primary key alone.
func TestKeyChangeWithFullIdentity(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `ALTER TABLE outbox REPLICA IDENTITY FULL`, `ALTER TABLE outbox ALTER payload SET STORAGE EXTERNAL`, everything)
	r.replication.CreateSlot = true
	run := r.start(t)
	run.streaming(t)
	r.db.Exec(t, `INSERT INTO outbox SELECT $1, 'all', 'k', 'T', to_jsonb(repeat('x', 5000))`, rowID(1))
	r.db.Exec(t, `UPDATE outbox SET type = 'U'`)
	r.db.Exec(t, `UPDATE outbox SET id = $1`, rowID(2))
	got := r.records(t, r.topic, 2)
	run.stop(t)
	if string(got[0].Value) != string(got[1].Value) || len(got[1].Value) != 5002 {
		t.Errorf("value of %d bytes, want that of the old row, %d bytes", len(got[1].Value), len(got[0].Value))
	}
	if h := got[1].Headers[0]; h.Key != "__debezium.oldkey" || string(h.Value) != `{"id":"`+rowID(1)+`"}` {
		t.Errorf("header %s=%s, want the old key", h.Key, h.Value)
	}
}

// A numeric is never sent as a placeholder: the row is refused, after what was
// before it has arrived.
func TestKeyChangeWithoutPlaceholder(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `ALTER TABLE outbox ADD n numeric`, `ALTER TABLE outbox ALTER n SET STORAGE EXTERNAL`, everything)
	r.replication.CreateSlot = true
	r.router.AdditionalPlacement = "n:header"
	run := r.start(t)
	run.streaming(t)
	r.db.Exec(t, `INSERT INTO outbox VALUES ($1, 'all', 'k', 'T', '{}', repeat('7', 9000)::numeric)`, rowID(1))
	r.db.Exec(t, `UPDATE outbox SET id = $1`, rowID(2))
	wantProblem(t, run.wait(t), errclass.Human, `column "n"`)
	if n := r.held(r.topic); n != 1 {
		t.Errorf("%d records, want the first", n)
	}
}
