package verify_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/verify"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestRowsWithANegativeAgeAreOld(t *testing.T) {
	t.Parallel()
	o := outboxesIn(t, pgtest.CreateDB(t, pgtest.NewSkippable(t)))
	o.Exec(t, `UPDATE outbox_relay SET fresh = false, mode = 'replication'; DELETE FROM b`)
	o.SkipTransactions(t)
	o.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, o.Name)
	o.Exec(t, `INSERT INTO a VALUES ('a3', 'order', 'key', '')`)
	o.config.Polling.Position = "absent" // only the transaction ids order the rows
	database := o.open(t)
	requirePending(t, database, "a3")

	var rows []verify.Row
	err := database.Scan(t.Context(), func(row *verify.Row) error {
		rows = append(rows, *row)
		return nil
	})
	if err != nil || len(rows) != 3 {
		t.Fatalf("got %d rows, %v", len(rows), err)
	}
	oldest, newest := rows[0], rows[2]
	if oldest.Rank >= newest.Rank || oldest.Txn >= newest.Txn {
		t.Errorf("the ranks are %d and %d, and the transactions %d and %d; want both to rise", oldest.Rank, newest.Rank, oldest.Txn, newest.Txn)
	}
	var resent []string
	err = o.Connect(t).QueryRow(t.Context(), `SELECT ARRAY(SELECT id FROM a ORDER BY `+oldest.Table.ResendOrder()+`)`).Scan(&resent)
	if want := []string{"a1", "a2", "a3"}; err != nil || !slices.Equal(resent, want) {
		t.Errorf("a resend has the order %v (%v), want %v", resent, err, want)
	}
}
