package catalog

import (
	"context"
	"fmt"
	"math"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// Progress locates the progress table of relays that poll or use -slot.recover.
type Progress struct {
	Table  dbstate.Name
	Column string // of the outbox, with the position
}

// Store returns one relay's progress in one table.
func (p Progress) Store(relay string, t *Table) progress.Store {
	return progress.Store{Table: p.Table, Relay: relay, Position: p.Column, Outbox: t.OID}
}

// ProgressRows are progress rows by relay and by the OID of their table.
type ProgressRows map[string]map[uint32]progress.Row

// Load reads the rows of some relays. There are none if the progress table does not exist.
func (p Progress) Load(ctx context.Context, conn *pgx.Conn, relays []string) (ProgressRows, error) {
	if exists, err := p.checkTable(ctx, conn); !exists || err != nil {
		return nil, err
	}
	all := ProgressRows{}
	for _, relay := range relays {
		rows, err := progress.Store{Table: p.Table, Relay: relay, Position: p.Column}.LoadSummary(ctx, conn)
		if err != nil {
			return nil, err
		}
		all[relay] = make(map[uint32]progress.Row, len(rows))
		for _, row := range rows {
			all[relay][row.OID] = row
		}
	}
	return all, nil
}

// IsCurrent reports whether the relay keeps the row's positions up to date. Otherwise only the slot records what was delivered.
func IsCurrent(row progress.Row) bool { return row.Mode == string(progress.Polls) || row.Checkpointed }

// InferredUntil returns the position up to which a current row may cover rows that were never
// acknowledged. It is at least 0, because a relay reads only higher positions.
func InferredUntil(row progress.Row) int64 {
	switch {
	case row.State.AckedAbove != nil:
		return max(0, *row.State.AckedAbove)
	case row.Mode == string(progress.Streams): // a checkpoint before format 4
		return math.MaxInt64
	}
	return 0
}

// checkTable reports whether the progress table exists, and fails if it is not readable.
func (p Progress) checkTable(ctx context.Context, conn *pgx.Conn) (exists bool, err error) {
	access, err := progress.ReadAccess(ctx, conn, p.Table, "")
	if err != nil {
		return false, err
	}
	if denied := access.Check(progress.ToPrune); denied != nil {
		return true, errclass.Configuration.Problem(repair.ReasonPrivilege, "permission denied for progress table %s: %w", p.Table, denied)
	}
	return access.Exists, nil
}

// ReasonUntrusted is the reason of an error for progress that does not fit the table's numbering.
const ReasonUntrusted = "progress_untrusted"

// indexLookupsSQL keeps the queries about one table on the catalog's indexes until the transaction ends.
// The planner may otherwise scan whole catalogs for each table, which is quadratic in the number of tables.
const indexLookupsSQL = `SET LOCAL enable_seqscan = off; SET LOCAL enable_hashjoin = off; SET LOCAL enable_mergejoin = off;
	SET LOCAL join_collapse_limit = 1`

// Describe looks up how tables are numbered, which spares Delivered two queries for each.
func (p Progress) Describe(ctx context.Context, conn *pgx.Conn, tables []*Table) error {
	if _, err := conn.Exec(ctx, indexLookupsSQL); err != nil {
		return fmt.Errorf("configure the planner: %w", err)
	}
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		oids[i] = t.OID
	}
	described, err := cursor.DescribeAll(ctx, conn, p.Column, oids)
	for _, t := range tables {
		t.numbered = described[t.OID]
	}
	return err
}

// Verify returns why a relay's progress in a table cannot be trusted, or "" if it can. The rest of the transaction prefers indexes.
func (p Progress) Verify(ctx context.Context, conn *pgx.Conn, t *Table, relay string) (reason string, _ error) {
	if _, err := conn.Exec(ctx, indexLookupsSQL); err != nil {
		return "", fmt.Errorf("configure the planner: %w", err)
	}
	return p.Store(relay, t).VerifyDescribed(ctx, conn, t.OID, t.numbered)
}

// Delivered reports whether a relay has delivered every row of the transactions below horizon, all of which have ended.
// It leaves out the wide ranges of pruned positions, which may be full of dead rows. It returns those, and its
// result holds only if a search finds no such row in them.
func (p Progress) Delivered(ctx context.Context, conn *pgx.Conn, t *Table, relay string, horizon proof.XID) (done bool, unsearched cursor.Ranges, err error) {
	store := p.Store(relay, t)
	reason, err := p.Verify(ctx, conn, t, relay)
	if err != nil {
		return false, nil, err
	}
	if reason != "" {
		return false, nil, errclass.Transient.Problem(ReasonUntrusted,
			"not pruning %s: relay %s has not confirmed its current positions (%s); see the relay's log", t.Name, relay, reason)
	}
	rows, err := store.Load(ctx, conn)
	if err != nil {
		return false, nil, err
	}
	if len(rows) > 0 && t.PositionIndexed { // without an index, each step of a search would scan the table
		_, unsearched = rows[0].Skipped.Split()
	}
	if err := conn.QueryRow(ctx, "SELECT NOT "+store.UndeliveredExcept(unsearched, t.SQL(), t.OID, horizon.Before())).Scan(&done); err != nil {
		return false, nil, fmt.Errorf("compare %s with the progress of relay %s: %w", t.Name, relay, err)
	}
	return done, unsearched, nil
}
