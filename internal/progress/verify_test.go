package progress_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

func TestVerifyReplacesAnOutdatedDescription(t *testing.T) {
	t.Parallel()
	db := newDB(t)
	db.Exec(t, `UPDATE outbox_relay SET done = 10`+mine)
	conn := db.Connect(t)
	var oid uint32
	if err := conn.QueryRow(t.Context(), `SELECT 'outbox'::regclass::oid`).Scan(&oid); err != nil {
		t.Fatal(err)
	}
	described, err := cursor.Describe(t.Context(), conn, store.Position, oid)
	if err != nil {
		t.Fatal(err)
	}
	if reason, err := store.VerifyDescribed(t.Context(), conn, oid, described); reason != "" || err != nil {
		t.Fatalf("the unchanged table is not trusted: %q, %v", reason, err)
	}
	db.Exec(t, `ALTER SEQUENCE outbox_position_seq OWNED BY NONE; CREATE SEQUENCE again OWNED BY outbox.position;
		ALTER TABLE outbox ALTER position SET DEFAULT nextval('again')`)
	if reason, err := store.VerifyDescribed(t.Context(), conn, oid, described); reason == "" || err != nil {
		t.Errorf("a new sequence that starts at 1 is trusted: %q, %v", reason, err)
	}
}
