package verify

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/replication"
)

// replayTransactionRows is how many rows a Handler sees as one transaction.
const replayTransactionRows = 1000

// Replay reads the rows that a Plan selects, in their order, from the snapshot that was audited.
type Replay struct {
	database *Database
	plan     *Plan
	oldest   uint32 // the lowest Row.Created that is known
}

// Replay returns the rows of a plan that was made from this Database.
func (d *Database) Replay(plan *Plan) *Replay { return &Replay{database: d, plan: plan} }

// LSN is the snapshot's position.
func (r *Replay) LSN() pglogrepl.LSN { return r.database.snapshot.LSN() }

// Unordered returns the tables whose rows have no position, so that their order is approximate.
func (r *Replay) Unordered() (tables []string) {
	for _, p := range r.plan.tables {
		if !p.exactOrder() {
			tables = append(tables, p.table.Name)
		}
	}
	return tables
}

// Oldest returns when the oldest row that Run has passed was created, or false if no row says that.
func (r *Replay) Oldest() (time.Time, bool) { return time.Unix(int64(r.oldest), 0), r.oldest != 0 }

// Run passes the rows to h as inserts. It may be called more than once.
func (r *Replay) Run(ctx context.Context, h replication.Handler) error {
	selected := r.plan.Selector()
	for _, p := range r.plan.tables {
		err := r.runTable(ctx, p, selected, h)
		if err != nil && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
	}
	h.Flush()
	return nil
}

func (r *Replay) runTable(ctx context.Context, p *repairPlan, selected func(*Row) bool, h replication.Handler) error {
	t := r.database.table(p.table.Name)
	if wanted, err := h.Relation(t.rel); err != nil || !wanted {
		return err
	}
	open := 0
	commit := func() error {
		open = 0
		return h.Commit(replication.Commit{CommitLSN: r.LSN(), EndLSN: r.LSN()})
	}
	err := r.database.scanTable(ctx, t, dbstate.RowSelection{Where: p.boundedCondition(), OrderBy: t.orderBy()}, func(row *Row) error {
		if !selected(row) {
			return nil
		}
		if row.Created != 0 && (r.oldest == 0 || row.Created < r.oldest) {
			r.oldest = row.Created
		}
		if open == 0 {
			if err := h.Begin(replication.Begin{CommitLSN: r.LSN(), CommitTime: time.Now()}); err != nil {
				return err
			}
		}
		if err := h.Insert(t.rel, row.values); err != nil {
			return err
		}
		if open++; open < replayTransactionRows {
			return nil
		}
		return commit()
	})
	if err != nil || open == 0 {
		return err
	}
	return commit()
}

// table returns nil if the snapshot has no such table.
func (d *Database) table(name string) *sourceTable {
	i := slices.IndexFunc(d.tables, func(t *sourceTable) bool { return t.Name == name })
	if i < 0 {
		return nil
	}
	return d.tables[i]
}
