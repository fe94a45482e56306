// Package outbox writes events to an outbox table, in the transaction that makes the
// change they describe. Both are committed, or neither.
//
//	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
//		if _, err := tx.Exec(ctx, `UPDATE orders SET state = 'paid' WHERE id = $1`, id); err != nil {
//			return err
//		}
//		return outbox.Write(ctx, tx, outbox.Event{
//			AggregateType: "Order", AggregateID: id, Type: "OrderPaid", Payload: OrderPaid{Amount: amount},
//		})
//	})
//
// Lock the aggregate before you insert its event: update its row first, as above, or
// use SELECT ... FOR UPDATE or Table.Counters. The events of one aggregate are then
// inserted in commit order. Polling, slot recovery and snapshots read the table, and
// preserve the order per key only if writers follow this rule.
//
// [Write] accepts a pgx.Tx, [WriteSQL] a *sql.Tx, and [WriteTx] a transaction of GORM,
// sqlx or Ent. With sqlc, pass the transaction that you gave to WithTx. None of them
// accepts a pool. They write to the table that outbox-relay -setup creates, and find it
// through search_path. [Table] describes any other table, or names its schema.
//
// An event that could never be sent (no key, an invalid topic name, too large a payload)
// is rejected here, while the transaction can still be rolled back. In the relay it
// would block the events after it.
package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// Write writes events to the first table named outbox in search_path, in the caller's
// transaction. They become visible, and are relayed, when it commits. See Table.Write.
func Write(ctx context.Context, tx pgx.Tx, events ...Event) error {
	return Table{}.Write(ctx, tx, events...)
}

// WriteSQL is Write for database/sql.
func WriteSQL(ctx context.Context, tx *sql.Tx, events ...Event) error {
	return Table{}.WriteSQL(ctx, tx, events...)
}

// Write writes events in the order given, in one round trip however many there are
// (one more with Counters). After an error the transaction must be rolled back. The
// error wraps ErrInvalid if an event can not be sent as it is; it never holds a
// payload.
func (t Table) Write(ctx context.Context, tx pgx.Tx, events ...Event) error {
	return t.write(ctx, pgxTx{tx}, events)
}

// WriteSQL is Write for database/sql: rows go by INSERTs of up to 500.
func (t Table) WriteSQL(ctx context.Context, tx *sql.Tx, events ...Event) error {
	return t.write(ctx, sqlTx{tx}, events)
}

// transaction is what both drivers can do.
type transaction interface {
	// perInsert is how many rows an INSERT should hold.
	perInsert() int
	run(ctx context.Context, statements []statement) error
	// query scans each row into dest and then calls each.
	query(ctx context.Context, s statement, dest []any, each func()) error
}

func (t Table) write(ctx context.Context, tx transaction, events []Event) error {
	t = t.withDefaults()
	rows, err := t.check(events, t.contextHeaders(ctx))
	if err != nil || len(rows) == 0 {
		return err
	}
	if t.Counters != "" {
		err = sqlstate.ExplainMissingTable(t.number(ctx, tx, rows), "create it with the SQL from outbox-relay -print-ddl=sequence")
		err = sqlstate.ExplainDenied(err, "run GRANT SELECT, INSERT, UPDATE ON "+t.quoted(t.Counters)+" TO the application's role")
	}
	if err == nil {
		err = tx.run(ctx, t.statements(rows, tx.perInsert()))
		err = sqlstate.ExplainMissingTable(err, "create it with outboxrelay.Setup or outbox-relay -setup")
		err = sqlstate.ExplainDenied(err, t.privilegeAdvice())
	}
	if err != nil {
		return fmt.Errorf("write %d events to table %s: %w", len(rows), t.Name, t.explainMissingColumn(err))
	}
	return nil
}

func (t Table) privilegeAdvice() string {
	advice := "name the application's role in the option setup.application.role, and run outboxrelay.Setup or outbox-relay -setup again"
	if t.DeleteAtOnce {
		advice += "; Table.DeleteAtOnce also needs the privileges SELECT and DELETE, which the setup does not grant"
	}
	return advice
}

// pgxTx sends all statements before it reads the first answer.
type pgxTx struct{ pgx.Tx }

// perInsert is 1: the statement is prepared once for batches of every length.
func (pgxTx) perInsert() int { return 1 }

func (tx pgxTx) run(ctx context.Context, statements []statement) error {
	if len(statements) == 1 {
		_, err := tx.Exec(ctx, statements[0].sql, statements[0].args...)
		return err
	}
	var batch pgx.Batch
	for _, s := range statements {
		batch.Queue(s.sql, s.args...)
	}
	return tx.SendBatch(ctx, &batch).Close() // which returns the first error
}

func (tx pgxTx) query(ctx context.Context, s statement, dest []any, each func()) error {
	rows, err := tx.Query(ctx, s.sql, s.args...)
	if err != nil {
		return err
	}
	_, err = pgx.ForEachRow(rows, dest, func() error {
		each()
		return nil
	})
	return err
}

// sqlTx runs one statement after the other: database/sql has no pipeline.
type sqlTx struct{ Executor }

func (sqlTx) perInsert() int { return maxRows }

func (tx sqlTx) run(ctx context.Context, statements []statement) error {
	for _, s := range statements {
		if _, err := tx.ExecContext(ctx, s.sql, s.args...); err != nil {
			return err
		}
	}
	return nil
}

func (tx sqlTx) query(ctx context.Context, s statement, dest []any, each func()) error {
	rows, err := tx.QueryContext(ctx, s.sql, s.args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		each()
	}
	return rows.Err()
}

// statement is SQL with its parameters.
type statement struct {
	sql  string
	args []any
}

// maxRows is how many rows a statement holds at most: far from the 65535 parameters
// that PostgreSQL takes, however many extra columns there are.
const maxRows = 500

// statements are those that write the rows, perInsert of them in each INSERT, and
// delete them again if that is wanted.
func (t Table) statements(rows []row, perInsert int) []statement {
	var all []statement
	for part := range slices.Chunk(rows, perInsert) {
		all = append(all, t.insert(part))
	}
	if t.DeleteAtOnce {
		for part := range slices.Chunk(rows, maxRows) {
			all = append(all, t.remove(part))
		}
	}
	return all
}

// insert names the headers column only if a row needs it, so that the table may lack it.
// The other rows get the column's default, as they would in a statement of their own.
func (t Table) insert(rows []row) statement {
	columns := t.columns()
	withHeaders := slices.ContainsFunc(rows, func(r row) bool { return r.headers != "" })
	if withHeaders {
		columns = append(columns, t.Headers)
	}
	for i := range columns {
		columns[i] = quote(columns[i])
	}
	args := make([]any, 0, len(rows)*len(columns))
	values := make([]string, len(rows))
	for i := range rows {
		first, end := len(args), ")"
		args = t.values(args, &rows[i])
		if rows[i].headers != "" {
			args = append(args, rows[i].headers)
		} else if withHeaders {
			end = ", DEFAULT)"
		}
		values[i] = "(" + parameters(first, len(args)) + end
	}
	return statement{"INSERT INTO " + t.quoted(t.Name) + " (" + strings.Join(columns, ", ") + ") VALUES " + strings.Join(values, ", "), args}
}

func (t Table) remove(rows []row) statement {
	args := make([]any, len(rows))
	for i := range rows {
		args[i] = rows[i].ID
	}
	return statement{"DELETE FROM " + t.quoted(t.Name) + " WHERE " + quote(t.Columns.ID) + " IN " + tuples(1, len(rows)), args}
}

// columns are those that an INSERT fills.
func (t Table) columns() []string {
	c := t.Columns
	columns := []string{c.ID, c.RouteBy, c.Key}
	if c.Type != "" {
		columns = append(columns, c.Type)
	}
	columns = append(columns, c.Payload)
	if t.Sequence != "" {
		columns = append(columns, t.Sequence)
	}
	return append(columns, t.Extra...)
}

// values appends the values of columns.
func (t Table) values(args []any, r *row) []any {
	args = append(args, r.ID, r.AggregateType, r.AggregateID)
	if t.Columns.Type != "" {
		args = append(args, r.Type)
	}
	args = append(args, r.payload)
	if t.Sequence != "" {
		args = append(args, r.Sequence)
	}
	return append(args, r.Extra...)
}

// quoted is the table, or one beside it.
func (t Table) quoted(name string) string {
	if t.Schema == "" {
		return quote(name)
	}
	return pgx.Identifier{t.Schema, name}.Sanitize()
}

// tuples is ($1, $2), ($3, $4) for two rows of two.
func tuples(rows, width int) string {
	all := make([]string, rows)
	for i := range all {
		all[i] = "(" + parameters(i*width, (i+1)*width) + ")"
	}
	return strings.Join(all, ", ")
}

// parameters is $3, $4 for the arguments [2:4].
func parameters(from, to int) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		if i > from {
			b.WriteString(", ")
		}
		b.WriteByte('$')
		b.WriteString(strconv.Itoa(i + 1))
	}
	return b.String()
}

func quote(name string) string { return pgx.Identifier{name}.Sanitize() }
