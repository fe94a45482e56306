package cursor

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// Widening is what must precede the raise of a sequence that would otherwise be left near its end. The zero value is none.
type Widening struct {
	// Notice is a sentence for the operator, to be printed before the statement.
	Notice string
	// HidesUnnumbered reports that the table has rows that match UnnumberedSQL, or soon will. They no longer match after
	// the rewrite, which gives every row the transaction id of the column.
	HidesUnnumbered bool

	sql      string
	rewrites bool
}

// ForRaise returns the table with the Widening that it needs if its sequence moves past every row, and past done.
func (t *Table) ForRaise(ctx context.Context, conn *pgx.Conn, done int64) (*Table, error) {
	planned := *t
	planned.Widening = Widening{}
	narrow, err := dbstate.NarrowPositions(ctx, conn, []uint32{t.Origin.Table}, t.Position)
	if err != nil {
		return nil, err
	}
	if len(narrow) == 0 {
		return &planned, nil
	}
	var highest int64
	var unnumbered bool
	err = conn.QueryRow(ctx, t.SQL(`SELECT coalesce((SELECT max($position) FROM $outbox), 0)::int8,
		coalesce($last, 0) < 0 OR EXISTS (SELECT FROM $outbox WHERE $unnumbered)`, "$unnumbered", t.UnnumberedSQL())).Scan(&highest, &unnumbered)
	if err != nil {
		return nil, fmt.Errorf("read the highest position of %s: %w", t.Name, err)
	}
	if position := narrow[0]; position.NearsEnd(max(highest, done)) {
		planned.Widening = Widening{
			Notice:          "Raising the sequence would leave it near its end, so the statement first " + position.DescribeWidening(),
			HidesUnnumbered: unnumbered && position.Rewrites,
			sql:             position.WidenSQL() + "; ",
			rewrites:        position.Rewrites,
		}
	}
	return &planned, nil
}

// RaisingBlock returns a transaction that keeps writers out of the table while its statements raise the sequence. The Widening
// is part of it, because a rewrite without the rest would remove the evidence of the reuse, and the rest alone would stop the writers.
func (t *Table) RaisingBlock(statements string) string {
	// An insert locks the table and then the sequence, so the other order would deadlock with it. The first lock has
	// the final mode, because an upgrade would deadlock with a writer that has read the table and waits to insert.
	mode := "EXCLUSIVE"
	if t.Widening.rewrites {
		mode = "ACCESS EXCLUSIVE"
	}
	return repair.ReadCommitted(repair.DoBlock("", ` BEGIN SET LOCAL lock_timeout = '`+repair.LockTimeout+`'; `+
		`LOCK TABLE `+t.Name.SQL()+` IN `+mode+` MODE; `+t.Widening.sql+statements+`; END `))
}

// RaiseSQL returns the statement that moves the sequence past every row. It is safe while the application writes.
// The table must come from ForRaise.
func (t *Table) RaiseSQL() string {
	return t.RaisingBlock(t.SQL(`PERFORM setval($sequence_oid, greatest((SELECT max($position) FROM $outbox), $last, 1))`))
}
