package progress_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

func TestNamesStayNamesInTheRepairOfASequence(t *testing.T) {
	t.Parallel()
	r := newRecoveryRig(t)
	const odd = "$$; $_$ --"
	outbox := dbstate.Name{Schema: "public", Table: "outbox" + odd}
	named := progress.Store{Table: dbstate.Name{Schema: "public", Table: "progress" + odd}, Relay: "relay", Position: "position" + odd}
	execute(t, r.conn, progress.CreateSQL(named.Table))
	execute(t, r.conn, `CREATE TABLE `+outbox.SQL()+` (`+pgsession.Quote(named.Position)+` bigserial); INSERT INTO `+outbox.SQL()+` VALUES (7)`)
	row := progress.Row{Migrated: true}
	r.must(r.conn.QueryRow(t.Context(), `INSERT INTO `+named.Table.SQL()+` (name, outbox, done) VALUES ('relay', $1::text::regclass, 0) RETURNING outbox::oid`,
		outbox.SQL()).Scan(&row.OID))
	table, err := cursor.Describe(t.Context(), r.conn, named.Position, row.OID)
	r.must(err)
	for _, statement := range []string{table.RaiseSQL(), named.Repair(table, &row)} {
		execute(t, r.conn, table.SQL(`SELECT setval($sequence_oid, 1)`))
		execute(t, r.conn, statement)
		var last int64
		if r.must(r.conn.QueryRow(t.Context(), table.SQL(`SELECT $last`)).Scan(&last)); last != 7 {
			t.Errorf("the sequence is at %d after %s", last, statement)
		}
	}
}
