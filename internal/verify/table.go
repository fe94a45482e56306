package verify

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Table describes how the rows of an outbox table are ordered. Columns are quoted SQL, or empty if
// the table has no such column.
type Table struct {
	Name           string // schema.table
	OneOfSeveral   bool
	SharesIDs      bool // a row of another table may have the same id
	Order          Order
	OrderBy        string // -snapshot.order.by
	KeyColumn      string
	PositionColumn string
	TimeColumn     string

	avro *avroSchemas // shared by all tables; nil without Avro
}

// insertOrder approximates the order of insertion from system columns.
const insertOrder = dbstate.OldestFirstSQL + ", cmin::text::bigint, ctid"

// orderBy is the best known order for sending the rows.
func (t *Table) orderBy() string {
	if t.OrderBy != "" {
		return t.OrderBy
	}
	terms := []string{t.TimeColumn, insertOrder}
	if t.PositionColumn != "" {
		terms = slices.Insert(terms, 0, t.PositionColumn+" NULLS FIRST")
	}
	return strings.Join(slices.DeleteFunc(terms, func(term string) bool { return term == "" }), ", ")
}

func (t *Table) rankSQL() string {
	switch {
	case t.OrderBy != "":
		return "rank() OVER (ORDER BY " + t.OrderBy + "\n)" // the order may end in a comment
	case t.PositionColumn != "":
		return "coalesce(" + t.PositionColumn + ", 0)"
	}
	return "-" + dbstate.AgeSQL("xmin")
}

// txnSQL is Row.Txn. Unlike xmin, it does not wrap around among the rows of a snapshot.
var txnSQL = "4294967295 - " + dbstate.AgeSQL("xmin")

// createdSQL is 0 for a time that cannot be the time of an insert, such as NULL or tomorrow.
func (t *Table) createdSQL() string {
	if t.TimeColumn == "" {
		return "0"
	}
	return fmt.Sprintf("CASE WHEN %[1]s BETWEEN 'epoch' AND now() + '1 hour' THEN floor(date_part('epoch', %[1]s))::int8 ELSE 0 END", t.TimeColumn)
}

// creationTimeName matches the usual names of an insert time. Other timestamps, such as processed_at,
// can be later than the record and would prove nothing.
var creationTimeName = regexp.MustCompile(`(?i)^((created|inserted|occurred)_?(at|on)?|timestamp)$`)

// findTimeColumn returns the named column, or else the first with a usual name.
func findTimeColumn(rel *schema.Relation, named string) (string, error) {
	for _, c := range rel.Columns {
		if c.TypeOID == pgtype.TimestamptzOID && (c.Name == named || named == "" && creationTimeName.MatchString(c.Name)) {
			return pgsession.Quote(c.Name), nil
		}
	}
	if named != "" {
		return "", errclass.Configuration.Problem(repair.ReasonTableColumns, "verify.time.column: table %s has no timestamptz column %q", rel, named)
	}
	return "", nil
}

// updatedSQL asks whether xmin is unreliable because rows were updated. A standby has no statistics about updates.
var updatedSQL = `SELECT pg_is_in_recovery()
	OR EXISTS (SELECT FROM ` + dbstate.MembersSQL("ARRAY[$1::oid]") + ` m WHERE pg_stat_get_tuples_updated(m.member) > 0)`

// findOrder sets Order and PositionColumn.
func (t *Table) findOrder(ctx context.Context, conn *pgx.Conn, oid uint32, position string) error {
	described, err := dbstate.Describe(ctx, conn, []dbstate.Relation{{OID: oid}}, dbstate.Details{Position: position})
	if err != nil {
		return err
	}
	numbered := len(described) == 1 && described[0].Position.Meets(dbstate.ForVerify)
	var updated bool
	if err := conn.QueryRow(ctx, updatedSQL, oid).Scan(&updated); err != nil {
		return fmt.Errorf("inspect table %s: %w", t.Name, err)
	}
	if numbered {
		t.PositionColumn = pgsession.Quote(position)
	}
	switch {
	case numbered || t.OrderBy != "":
		t.Order = DeclaredOrder
	case !updated:
		t.Order = TransactionOrder
	}
	return nil
}
