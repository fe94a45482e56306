package cursor

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// Writer is an open transaction that may hold positions. nextval locks the sequence, and an
// INSERT locks the table, until the transaction's rows are visible. Transactions that have
// done neither delay nothing.
type Writer struct {
	// ids are its virtual id and its transaction ids. A prepared transaction gets another
	// virtual id when the server restarts.
	ids      []string
	Prepared bool
}

// An INSERT into a partition locks only that partition. A transaction loses its virtual id at
// the moment its rows become visible. A prepared one does not, so the snapshot decides.
//
// The subquery hides the parameter from the planner, which would otherwise plan each execution again.
var writersSQL = `SELECT virtualtransaction || array_agg(transactionid::text) FILTER (WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock'),
		bool_and(pid IS NULL)
	FROM pg_catalog.pg_locks GROUP BY virtualtransaction
	HAVING bool_or(locktype = 'relation' AND granted
			AND mode IN ('RowExclusiveLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
			AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database())
			AND relation IN (SELECT member FROM ` + dbstate.MembersSQL("(SELECT $1::oid[])") + ` m
				UNION SELECT seqrelid FROM pg_catalog.pg_depend JOIN pg_catalog.pg_sequence ON seqrelid = objid
					WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND refobjid = ANY ((SELECT $1::oid[])::oid[])))
		AND bool_or(pid IS NOT NULL
			OR transactionid = ANY (ARRAY(SELECT pg_snapshot_xip(pg_current_snapshot())::xid))
			OR age(transactionid) <= age(pg_snapshot_xmax(pg_current_snapshot())::xid)) IS NOT false`

func ListWriters(ctx context.Context, conn *pgx.Conn, tables []uint32) (all []Writer, err error) {
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	var w Writer
	err = pgsession.EachRow(ctx, conn, []any{&w.ids, &w.Prepared}, func() error {
		all = append(all, w)
		w.ids = nil
		return nil
	}, writersSQL, pgsession.Mode(conn, writersSQL), tables)
	if err != nil {
		return nil, fmt.Errorf("list the transactions that write to the outbox: %w", err)
	}
	return all, nil
}

// writerIndex finds the writers of one list in a later list.
type writerIndex map[string]int

func IndexWriters(all []Writer) writerIndex {
	index := make(writerIndex)
	for i, w := range all {
		for _, id := range w.ids {
			index[id] = i
		}
	}
	return index
}

func (x writerIndex) Find(w Writer) (i int, found bool) {
	for _, id := range w.ids {
		if i, found = x[id]; found {
			break
		}
	}
	return i, found
}

// WriterWait waits for the writers that were open at its first check.
type WriterWait struct {
	Started bool
	Left    []Writer
}

// Ended reports whether all of them have ended.
func (w *WriterWait) Ended(ctx context.Context, conn *pgx.Conn, tables []uint32) (bool, error) {
	now, err := ListWriters(ctx, conn, tables)
	if err != nil {
		return false, err
	}
	if w.Started {
		before := IndexWriters(w.Left)
		now = slices.DeleteFunc(now, func(open Writer) bool {
			_, found := before.Find(open)
			return !found
		})
	}
	w.Started, w.Left = true, now
	return len(now) == 0, nil
}
