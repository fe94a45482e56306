package survey

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/repair"
	"github.com/outbox-relay/outbox-relay/internal/setup/discover"
	"github.com/outbox-relay/outbox-relay/replication"
)

// noTable explains that no table matches the options, and lists the likely ones.
func noTable(ctx context.Context, conn *pgx.Conn, c *progress.Config) error {
	all, err := discover.Tables(ctx, conn)
	if err != nil {
		return err
	}
	var likely []string
	for _, t := range discover.Candidates(all) {
		likely = append(likely, discover.Pattern(t.Name))
	}
	if likely == nil {
		return noTableProblem(&repair.Setup{Err: fmt.Errorf("no table matches %s", c.Tables)})
	}
	return noTableProblem(fmt.Errorf("no table matches %s; set -table.include.list to your outbox, probably %s", c.Tables, strings.Join(likely, " or ")))
}

// checkTable reports what would lose events of a table or break their order.
func checkTable(c *progress.Config, t *Table, role string) []error {
	if t.Partition {
		return []error{fmt.Errorf("%s is a partition, which polling and slot recovery cannot read on its own; list its parent in -table.include.list, or exclude it", t)}
	}
	grantee := replication.Quote(role)
	var errs []error
	if !t.MayRead {
		errs = append(errs, repair.SQL(fmt.Errorf("role %s lacks SELECT on %s", role, t),
			"GRANT USAGE ON SCHEMA "+replication.Quote(t.Schema)+" TO "+grantee, "GRANT SELECT ON "+t.Quoted()+" TO "+grantee))
	}
	if t.RowSecurity && (t.Mode != string(progress.Streams) || c.Recover) {
		errs = append(errs, repair.SQL(fmt.Errorf("row-level security applies to role %s on %s, and a policy could hide events", role, t),
			"ALTER ROLE "+grantee+" BYPASSRLS"))
	}
	if t.Column == "" { // reported by checkSetUp
		return errs
	}
	if reason := t.unusablePosition(); reason != "" {
		dedicated := progress.DefaultPosition
		if c.Position == dedicated {
			dedicated = "relay_position"
		}
		return append(errs, needsColumn(c, dedicated,
			fmt.Sprintf("column %s of %s cannot order events: %s; the relay needs -table.field.position %s", c.Position, t, reason, dedicated)))
	}
	return append(errs, checkPosition(c, t, role)...)
}

// unusablePosition returns why another position column is needed, or "".
func (t *Table) unusablePosition() string {
	switch {
	case t.Column != "bigint" && t.Column != "integer":
		return "its type is " + t.Column + ", not bigint or integer"
	case t.Sequence == "":
		return "it is not a serial or identity column that owns its sequence"
	case t.Step != 1:
		return fmt.Sprintf("sequence %s increments by %d, as with ids that are allocated in advance", t.Sequence, t.Step)
	}
	return ""
}

// checkPosition reports the defects of a position column that one statement fixes.
func checkPosition(c *progress.Config, t *Table, role string) (errs []error) {
	if t.Cache > 1 {
		errs = append(errs, repair.SQL(fmt.Errorf("sequence %s caches %d values per session, so events would be sent out of order", t.Sequence, t.Cache),
			repair.WithLockTimeout("ALTER SEQUENCE "+t.Sequence+" CACHE 1")))
	}
	if !t.MayLook {
		errs = append(errs, repair.SQL(fmt.Errorf("role %s lacks SELECT on sequence %s", role, t.Sequence),
			"GRANT SELECT ON SEQUENCE "+t.Sequence+" TO "+replication.Quote(role)))
	}
	if !t.NotNull {
		errs = append(errs, repair.SQL(fmt.Errorf("column %s of %s is nullable, and rows without a position would be missed", c.Position, t),
			repair.WithLockTimeout("ALTER TABLE "+t.Quoted()+" ALTER COLUMN "+replication.Quote(c.Position)+" SET NOT NULL")))
	}
	if !t.Indexed {
		problem := fmt.Errorf("%s has no valid index on %s, so every poll would scan the table", t, c.Position)
		if t.Partitioned {
			problem = fmt.Errorf("%w; writers of a partitioned table wait while it is indexed", problem)
		}
		errs = append(errs, repair.SQL(problem, indexes(c, t)))
	}
	return errs
}

// checkSetUp reports a table that lacks its position column or its progress row.
func checkSetUp(c *progress.Config, t *Table) error {
	switch {
	case t.Partition: // reported by checkTable
	case t.Column == "":
		return needsColumn(c, c.Position, fmt.Sprintf("%s has no column %s (-table.field.position)", t, c.Position))
	case t.Mode == "" && t.unusablePosition() == "":
		return &repair.Setup{Err: fmt.Errorf("relay %s has no progress row for %s in %s", c.Name, t, c.Progress)}
	}
	return nil
}

func needsColumn(c *progress.Config, column, problem string) error {
	return &repair.Setup{Err: fmt.Errorf("%s. The setup adds the column, but %s", problem, repair.ColumnHazard), Position: column, Recover: c.Recover}
}

// orphanedRow explains a progress row whose table the options no longer select. If that table still exists
// on its own, the suggested DELETE takes effect only once all of its rows are delivered.
func orphanedRow(ctx context.Context, conn *pgx.Conn, c *progress.Config, orphan *Table) error {
	var standalone bool
	var name replication.Name
	err := conn.QueryRow(ctx, `SELECT n.nspname::text, c.relname::text, NOT c.relispartition
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attname = $2 WHERE c.oid = $1`, orphan.OID, c.Position).
		Scan(&name.Schema, &name.Table, &standalone)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return fmt.Errorf("look up table %s: %w", orphan.Name, err)
	}
	problem := fmt.Sprintf("table %s was relayed by %s but no longer matches the table options", orphan.Name, c.Name)
	forget := progress.StoreOf(c).DeleteSQL(orphan.OID)
	if !standalone {
		return repair.SQL(errors.New(problem+", so its progress row is obsolete"), forget)
	}
	return &replication.Remedy{
		Err: errors.New(problem + ", so its new events would not be sent; if it is retired, remove its progress row"),
		SQL: []string{fmt.Sprintf("%s AND NOT %s", forget,
			strings.NewReplacer("\n", " ", "\t", "").Replace(progress.StoreOf(c).Undelivered(name.SQL(), orphan.OID, "true")))},
		Then: "check the result: DELETE 0 means that it has unsent events, so add " + discover.Pattern(name) + " to -table.include.list until they are sent",
	}
}

func noTableProblem(err error) error {
	return &replication.Problem{Class: replication.Configuration, Reason: "no_table", Err: err}
}
