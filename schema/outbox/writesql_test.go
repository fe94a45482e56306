package outbox_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestWriteSQLWritesToTheDefaultTableInTheTransaction(t *testing.T) {
	t.Parallel()
	const rowsSQL = `SELECT concat_ws('|', aggregatetype, aggregateid, type, payload) FROM public.outbox`
	ctx, db := pgtest.Bounded(t), pgtest.NewDB(t)
	db.Exec(t, schema.DDL)
	tx, err := pgtest.Open(t, pgtest.Drivers[0], db).BeginTx(ctx, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback() //nolint:errcheck // after a commit there is nothing to roll back
	event := outbox.Event{AggregateType: "order", AggregateID: "42", Type: "OrderPaid", Payload: map[string]int{"cents": 1250}}
	if err := outbox.WriteSQL(ctx, tx, event); err != nil {
		t.Fatal(err)
	}
	if early := pgtest.Lines(t, db, rowsSQL); len(early) != 0 {
		t.Errorf("%q is visible before the commit", early)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{`order|42|OrderPaid|{"cents": 1250}`}, pgtest.Lines(t, db, rowsSQL)); diff != "" {
		t.Errorf("rows (-want +got):\n%s", diff)
	}
}
