package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
)

const aboutSnapshot = "snapshot"

// dueSnapshot has the queries that the relay would run for the snapshot of one table.
type dueSnapshot struct {
	table   *schema.Relation
	queries []string
}

// selection adds a problem to the verdict if a snapshot is due, and PostgreSQL rejects its condition or order. It reads no rows.
func (n *notes) selection(ctx context.Context, tables *source.Tables) {
	options := selectionOptions(n.Replication.Selection)
	if options == "" || n.verdict.Failure() != nil {
		return
	}
	var due []dueSnapshot
	var rejection error
	err := pgsession.WithConn(ctx, n.Polling.Dial, pgsession.DefaultTimeout, func(ctx context.Context, conn *pgx.Conn) (err error) {
		if due, err = n.dueSnapshots(ctx, conn, tables); err != nil {
			return err
		}
		for _, snapshot := range due {
			switch err := snapshot.explain(ctx, conn); {
			case isFaultOfQuery(err):
				rejection = errclass.Configuration.Problem("condition", "the snapshot of %s cannot run: %w; check %s", snapshot.table, err, options)
				return nil
			case err != nil:
				return fmt.Errorf("plan the snapshot of %s: %w", snapshot.table, err)
			}
		}
		return nil
	})
	switch {
	case rejection != nil: // the gravest problem comes first, and no other one fails
		n.verdict.Problems = slices.Insert(n.verdict.Problems, 0, source.Problem{Subject: aboutSnapshot, Effect: source.Withholds, Err: rejection})
	case err != nil:
		n.warn(aboutSnapshot, "", "%s could not be checked: %v", options, err)
	case len(due) > 0:
		n.ok(aboutSnapshot, "PostgreSQL can plan the snapshot with %s", options)
	}
}

// selectionOptions names the options that put the operator's SQL into a snapshot, or returns "".
func selectionOptions(chosen dbstate.RowSelection) string {
	var names []string
	if chosen.Where != "" {
		names = append(names, repair.Option("snapshot.where"))
	}
	if chosen.OrderBy != "" {
		names = append(names, repair.Option("snapshot.order.by"))
	}
	return strings.Join(names, " and ")
}

func (n *notes) dueSnapshots(ctx context.Context, conn *pgx.Conn, tables *source.Tables) ([]dueSnapshot, error) {
	switch {
	case n.state.Current() != progress.Polls:
		return n.streamSnapshots(), nil
	case n.Polling.Before && tables != nil: // also before a switch to replication, which takes no snapshot of its own
		return n.pollingSnapshots(ctx, conn, tables.Shapes)
	}
	return nil, nil
}

func (n *notes) streamSnapshots() (due []dueSnapshot) {
	plan := n.verdict.Stream
	if plan == nil || !needsSnapshot(plan, n.facts.Lock) {
		return nil
	}
	chosen := plan.Config.Selection
	for i := range n.facts.Tables {
		if t := &n.facts.Tables[i]; t.Chosen && (t.Kind == "r" || t.Kind == "p") { // the snapshot omits what cannot be published
			due = append(due, dueSnapshot{t.Carried(), []string{
				chosen.EstimateSQL(t.FromSQL()),
				chosen.RowsSQL(t.Carried(), t.FromSQL()),
			}})
		}
	}
	return due
}

// needsSnapshot reports whether the relay would read a snapshot, at once or when it takes over. A standby's plan ends before
// ReadSnapshot, but a relay takes the snapshot lock, or waits for it, only if a snapshot is due.
func needsSnapshot(plan *source.StreamPlan, lock start.Holder) bool {
	waitsForLock := plan.Decision.Step == start.Wait && lock.PID != 0 && plan.Decision.Holder == lock
	return waitsForLock || slices.Contains(plan.Steps, start.TakeLock) || slices.Contains(plan.Steps, start.ReadSnapshot)
}

// pollingSnapshots covers the tables without recorded progress: all at the first start, and later those that have joined.
func (n *notes) pollingSnapshots(ctx context.Context, conn *pgx.Conn, shapes []cursor.Shape) (due []dueSnapshot, _ error) {
	rows, err := progress.StoreOf(n.Polling).LoadSummary(ctx, conn)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		i := slices.IndexFunc(shapes, func(s cursor.Shape) bool { return s.Relation.OID == row.OID })
		if !row.Fresh || i < 0 {
			continue
		}
		rel := shapes[i].Relation
		query := n.Polling.Selection.OlderRowsSQL(rel, pgsession.Quote(rel.Namespace, rel.Name), n.Polling.Position, row.Done)
		due = append(due, dueSnapshot{rel, []string{query}})
	}
	return due, nil
}

// explain plans the queries in a transaction like the snapshot's. After an error, the connection must be closed.
func (s dueSnapshot) explain(ctx context.Context, conn *pgx.Conn) error {
	if err := replication.BeginReading(ctx, conn, ""); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, "SET LOCAL lock_timeout = '1s'"); err != nil {
		return err
	}
	for _, query := range s.queries {
		// The extended protocol accepts only one statement, so nothing after a semicolon in an option can run.
		if _, err := conn.PgConn().ExecParams(ctx, "EXPLAIN "+query, nil, nil, nil, nil).Close(); err != nil {
			return err
		}
	}
	_, err := conn.Exec(ctx, "ROLLBACK")
	return err
}

// isFaultOfQuery reports an error that no retry cures. The SQLSTATE classes are: feature not supported, data exception,
// invalid schema name, and syntax error or access rule violation.
func isFaultOfQuery(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}
	hasParameter := pg.Code == "08P01" && pg.Routine == "exec_bind_message" // such as $1; poolers use that code for their own errors
	return hasParameter || slices.ContainsFunc([]string{"0A", "22", "3F", "42"}, func(class string) bool { return strings.HasPrefix(pg.Code, class) })
}
