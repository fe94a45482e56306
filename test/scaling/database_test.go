package scaling_test

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The ledger is outside the tenants' schemas, so it stays behind when one is moved or dropped.
const ledgerSQL = `CREATE SCHEMA IF NOT EXISTS audit;
	CREATE TABLE IF NOT EXISTS audit.ledger (event uuid PRIMARY KEY, key text, body jsonb);
	CREATE OR REPLACE FUNCTION audit.append() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO audit.ledger VALUES (NEW.id, NEW.aggregateid, NEW.payload);
		RETURN NULL;
	END $$`

// database keeps no connection open, so that it can serve as a template.
type database struct {
	pgtest.DB
	fleet *fleet
}

// newServer starts a PostgreSQL server, and returns its first database.
func (f *fleet) newServer() *database {
	f.t.Helper()
	usual, err := pgserver.Find(f.context())
	must(f.t, err)
	complete, err := pgserver.FindComplete(f.t.Context(), usual.Major) // the page uses pg_dump
	must(f.t, err)
	return f.newDatabase(pgtest.New(f.t, pgserver.Config{Binaries: &complete}), "shop")
}

func (f *fleet) newDatabase(server *pgserver.Server, name string) *database {
	f.t.Helper()
	must(f.t, server.CreateDatabase(f.context(), name))
	return f.existingDatabase(server, name)
}

func (f *fleet) existingDatabase(server *pgserver.Server, name string) *database {
	f.t.Helper()
	db := &database{DB: pgtest.DB{Server: server, Name: name, DSN: server.DSN(name)}, fleet: f}
	db.Exec(f.t, ledgerSQL)
	f.databases = append(f.databases, db)
	return db
}

func (db *database) keepLedger(tenant string) {
	db.Exec(db.fleet.t, `CREATE OR REPLACE TRIGGER ledger AFTER INSERT ON `+tenant+`.outbox FOR EACH ROW EXECUTE FUNCTION audit.append()`)
}

func (db *database) withConnection(do func(context.Context, *pgx.Conn) error) {
	t, ctx := db.fleet.t, db.fleet.context()
	t.Helper()
	conn, err := pgx.Connect(ctx, db.DSN)
	must(t, err)
	must(t, errors.Join(do(ctx, conn), conn.Close(ctx)))
}

func (db *database) ledger() (events []judge.Committed) {
	db.fleet.t.Helper()
	db.withConnection(func(ctx context.Context, conn *pgx.Conn) error {
		rows, err := conn.Query(ctx, `SELECT event::text, key, (body ->> 'version')::int8, body::text FROM audit.ledger`)
		if err != nil {
			return err
		}
		events, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (event judge.Committed, err error) {
			var payload []byte
			err = row.Scan(&event.ID, &event.Key, &event.Seq, &payload)
			event.Topic, event.Hash = db.fleet.topic(), judge.Hash(payload)
			return event, err
		})
		return err
	})
	return events
}

// query returns the single text value of a query.
func (db *database) query(sql string) (value string) {
	db.fleet.t.Helper()
	db.withConnection(func(ctx context.Context, conn *pgx.Conn) error { return conn.QueryRow(ctx, sql).Scan(&value) })
	return value
}

// await waits until a query returns true.
func (db *database) await(sql string) {
	db.fleet.t.Helper()
	db.withConnection(func(_ context.Context, conn *pgx.Conn) error {
		wait.Until(db.fleet.t, proctest.Patience, sql, func(ctx context.Context) error {
			var holds bool
			if err := conn.QueryRow(ctx, sql).Scan(&holds); err != nil || holds {
				return err
			}
			return errors.New("it is false")
		})
		return nil
	})
}
