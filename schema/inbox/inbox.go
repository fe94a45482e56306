// Package inbox makes a consumer's effect happen once for each event, although Kafka
// delivers at least once. The event's id is recorded in the transaction that has the
// effect, so the two are committed together or not at all:
//
//	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
//		_, err := inbox.Once(ctx, tx, "billing", id, func() error {
//			_, err := tx.Exec(ctx, `UPDATE accounts SET balance = balance - $2 WHERE id = $1`, account, amount)
//			return err
//		})
//		return err
//	})
//
// The record's offset may be committed to Kafka when the transaction is. A crash in
// between brings the event again, and Once skips it.
//
// Advance is for effects that the newest event decides (a state that is shown, a
// copy of a row): it tells an event that is older than the last one applied.
//
// Nothing here knows a Kafka client: id, key and sequence come from the record's
// headers and key, whatever reads them. The tables inbox and inbox_position are
// looked for in search_path; outbox-relay -print-ddl=inbox prints them. Once and
// Advance take a pgx.Tx, OnceSQL and AdvanceSQL a *sql.Tx.
package inbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// record adds the event unless it is there. It waits for another transaction that has
// added the same event and not ended yet.
const record = `INSERT INTO inbox (consumer, event_id) VALUES ($1, $2) ON CONFLICT (consumer, event_id) DO NOTHING`

// Once calls fn unless consumer has handled the event before, and reports whether it
// did. fn has the effect, in tx. The event counts as handled when tx commits; after an
// error, fn's among them, tx must be rolled back, and the event can come again.
//
// If another transaction is just handling the same event, Once waits for its end:
// after its commit the event is skipped, after its rollback fn is called. In the
// isolation levels above READ COMMITTED PostgreSQL answers with a serialization
// failure (40001) instead of skipping, after which the transaction is to be tried
// again, as always there.
func Once(ctx context.Context, tx pgx.Tx, consumer, eventID string, fn func() error) (bool, error) {
	return once(ctx, pgxTx{tx}, consumer, eventID, fn)
}

// OnceSQL is Once for database/sql.
func OnceSQL(ctx context.Context, tx *sql.Tx, consumer, eventID string, fn func() error) (bool, error) {
	return once(ctx, sqlTx{tx}, consumer, eventID, fn)
}

func once(ctx context.Context, tx transaction, consumer, eventID string, fn func() error) (bool, error) {
	if consumer == "" || eventID == "" {
		return false, errors.New("record an event in the inbox: the consumer's name or the event's id is empty; the id is the record's header \"id\"")
	}
	added, err := tx.exec(ctx, record, consumer, eventID)
	if err != nil {
		return false, fmt.Errorf("record event %s of consumer %q in the inbox: %w", eventID, consumer, explain(err))
	}
	if added == 0 {
		return false, nil
	}
	return true, fn()
}

// move notes the sequence if it is a higher one. It locks the aggregate's row even if
// it is not, so transactions that apply events of one aggregate follow each other.
const move = `INSERT INTO inbox_position AS p (consumer, aggregatetype, aggregateid, sequence) VALUES ($1, $2, $3, $4)
	ON CONFLICT (consumer, aggregatetype, aggregateid)
	DO UPDATE SET sequence = excluded.sequence, processed_at = excluded.processed_at WHERE p.sequence < excluded.sequence`

// Aggregate is what events are about: its type and id as in the outbox. The id is the
// record's key.
type Aggregate struct{ Type, ID string }

// Advance notes that consumer applies the event with this sequence in tx, and reports
// true, if it is newer than the last one applied of the aggregate. Otherwise it
// reports false, for an event that is out of date or the same again. Gaps in the
// sequence mean nothing.
//
// It is not a substitute for Once where each event has an effect of its own: an older
// event that comes late is one that has not been handled.
func Advance(ctx context.Context, tx pgx.Tx, consumer string, of Aggregate, sequence int64) (bool, error) {
	return advance(ctx, pgxTx{tx}, consumer, of, sequence)
}

// AdvanceSQL is Advance for database/sql.
func AdvanceSQL(ctx context.Context, tx *sql.Tx, consumer string, of Aggregate, sequence int64) (bool, error) {
	return advance(ctx, sqlTx{tx}, consumer, of, sequence)
}

func advance(ctx context.Context, tx transaction, consumer string, of Aggregate, sequence int64) (bool, error) {
	if consumer == "" || of.Type == "" || of.ID == "" {
		return false, errors.New("record the position of an aggregate: the consumer name, aggregate type or aggregate id is empty")
	}
	moved, err := tx.exec(ctx, move, consumer, of.Type, of.ID, sequence)
	if err != nil {
		return false, fmt.Errorf("record that consumer %q has applied event %d of %s %q: %w", consumer, sequence, of.Type, of.ID, explain(err))
	}
	return moved > 0, nil
}

func explain(err error) error {
	err = sqlstate.ExplainDenied(err, "run GRANT SELECT, INSERT, UPDATE ON inbox, inbox_position TO the consumer's role")
	return sqlstate.ExplainMissingTable(err, "create it with the SQL from outbox-relay -print-ddl=inbox, which is also in schema.DDLInbox")
}

// transaction is what both drivers can do.
type transaction interface {
	// exec returns how many rows were added or changed.
	exec(ctx context.Context, sql string, args ...any) (int64, error)
}

type pgxTx struct{ pgx.Tx }

func (tx pgxTx) exec(ctx context.Context, sql string, args ...any) (int64, error) {
	tag, err := tx.Exec(ctx, sql, args...)
	return tag.RowsAffected(), err
}

type sqlTx struct{ *sql.Tx }

func (tx sqlTx) exec(ctx context.Context, sql string, args ...any) (int64, error) {
	result, err := tx.ExecContext(ctx, sql, args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}
