package start_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestSnapshotSortsByPosition(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id int PRIMARY KEY, position bigserial, payload text DEFAULT '-');
		INSERT INTO outbox VALUES (2, 2, 'b'), (3, 1, 'a'), (1, 3, 'c')`)
	for selection, want := range map[dbstate.RowSelection]string{
		{Position: "position"}:                "abc",
		{Position: "position", OrderBy: "id"}: "cba",
		{Position: "id"}:                      "bac", // it has no sequence
		{Position: "absent"}:                  "bac",
	} {
		cfg := config(t, db)
		cfg.Selection = selection
		s, err := start.Again(within(t), cfg)
		if err != nil {
			t.Fatal(err)
		}
		var r rereader
		err = s.Run(within(t), &r)
		s.Close()
		if got := strings.Join(r.texts[1:], ""); got != want || err != nil {
			t.Errorf("%+v: got %s, %v; want %s", selection, got, err, want)
		}
	}
}
