package load

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// counters is the table of the versions. It must not be part of a publication.
const counters = "outbox_load_counters"

// CreateTable creates the table outbox with Debezium's default columns, if it is missing.
func CreateTable(ctx context.Context, dsn string) error {
	err := withConn(ctx, dsn, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `CREATE TABLE IF NOT EXISTS outbox (
			id uuid PRIMARY KEY,
			aggregatetype varchar(255) NOT NULL,
			aggregateid varchar(255) NOT NULL,
			type varchar(255) NOT NULL,
			payload jsonb
		)`)
		return err
	})
	if err != nil {
		return fmt.Errorf("create an outbox table: %w", err)
	}
	return nil
}

// prepare creates the outbox table and the version counters, one for each aggregate type and key.
func prepare(ctx context.Context, config Config) error {
	if err := CreateTable(ctx, config.DSN); err != nil {
		return err
	}
	err := withConn(ctx, config.DSN, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `CREATE TABLE IF NOT EXISTS `+counters+` (
			aggregatetype text, aggregateid text, version bigint NOT NULL DEFAULT 0, PRIMARY KEY (aggregatetype, aggregateid))`)
		if err == nil {
			_, err = conn.Exec(ctx, `INSERT INTO `+counters+` (aggregatetype, aggregateid)
				SELECT t, $3::text || 'key-' || k FROM unnest($1::text[]) t, generate_series(0, $2 - 1) k
				ON CONFLICT DO NOTHING`, config.AggregateTypes, config.Keys, config.KeyPrefix)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("make the counters of a load: %w", err)
	}
	return nil
}

// ReadTable returns what the outbox table holds now as the rows that must arrive, with the hash of the payload's text
// and the topic by Debezium's default rule. The payload must have a member "version", as Load and Backlog write it.
func ReadTable(ctx context.Context, dsn string) ([]judge.Committed, error) {
	return ReadCopy(ctx, dsn, "outbox")
}

// ReadCopy is ReadTable for another table with the same columns.
func ReadCopy(ctx context.Context, dsn, table string) ([]judge.Committed, error) {
	var rows []judge.Committed
	err := withConn(ctx, dsn, func(conn *pgx.Conn) error {
		found, err := conn.Query(ctx, `SELECT id::text, aggregateid, (payload->>'version')::bigint, aggregatetype, payload::text FROM `+pgx.Identifier{table}.Sanitize())
		if err != nil {
			return err
		}
		rows, err = pgx.CollectRows(found, func(row pgx.CollectableRow) (judge.Committed, error) {
			var c judge.Committed
			var aggregateType string
			var payload []byte
			err := row.Scan(&c.ID, &c.Key, &c.Seq, &aggregateType, &payload)
			c.Topic, c.Hash = Topic(aggregateType), judge.Hash(payload)
			return c, err
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read table %s: %w", table, err)
	}
	return rows, nil
}

// Topic is where Debezium's default rule sends rows of an aggregate type.
func Topic(aggregateType string) string { return "outbox.event." + aggregateType }

func withConn(ctx context.Context, dsn string, do func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err // pgx names server and database, and leaves the password out
	}
	return errors.Join(do(conn), conn.Close(context.WithoutCancel(ctx)))
}
