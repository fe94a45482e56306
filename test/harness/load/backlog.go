package load

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// BacklogConfig says how much to write at once.
type BacklogConfig struct {
	DSN string

	Rows           int
	RowsPerTxn     int      // the last transaction may have fewer. Defaults to 1
	PayloadBytes   int      // about the size of each payload. Defaults to 300
	Keys           int      // aggregate ids, used in turn. Defaults to 1000
	AggregateTypes []string // used in turn. Defaults to "order"
	Tables         []string // used in turn. Defaults to "outbox"; any other must exist
}

func (c BacklogConfig) withDefaults() BacklogConfig {
	if c.RowsPerTxn == 0 {
		c.RowsPerTxn = 1
	}
	if c.PayloadBytes == 0 {
		c.PayloadBytes = 300
	}
	if c.Keys == 0 {
		c.Keys = 1000
	}
	if len(c.AggregateTypes) == 0 {
		c.AggregateTypes = []string{"order"}
	}
	if len(c.Tables) == 0 {
		c.Tables = []string{"outbox"}
	}
	return c
}

// Backlog writes rows inside the server, by one session and much faster than a client can: for benchmarks, and for
// transactions of any size. Versions rise per key, as with Load, and ReadTable tells what was written. Both must not
// write to one table. Commits are asynchronous while it runs; a checkpoint at the end, for which a superuser is needed, makes up for that.
func Backlog(ctx context.Context, config BacklogConfig) error {
	config = config.withDefaults()
	if err := CreateTable(ctx, config.DSN); err != nil {
		return err
	}
	err := withConn(ctx, config.DSN, func(conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, "SET synchronous_commit = off"); err != nil {
			return err
		}
		if _, err := conn.Exec(ctx, config.block()); err != nil {
			return err
		}
		// It flushes the WAL, without which walsenders do not see the last commits yet, and gets the writing of data
		// pages out of the way of a benchmark.
		_, err := conn.Exec(ctx, "CHECKPOINT")
		return err
	})
	if err != nil {
		return fmt.Errorf("write %d rows to the outbox table: %w", config.Rows, err)
	}
	return nil
}

// block is an anonymous plpgsql block: those may commit, and take no parameters. Row i has key i mod Keys. All rows of
// a type share the padding, of hexadecimal digits, because making it takes longer than writing the row.
func (c BacklogConfig) block() string {
	types := make([]string, len(c.AggregateTypes))
	for i, t := range c.AggregateTypes {
		types[i] = "'" + strings.ReplaceAll(t, "'", "''") + "'"
	}
	const frame = len(`{"pad": "", "version": 1234}`)
	return fmt.Sprintf(`DO $backlog$
DECLARE
	types constant text[] := ARRAY[%[1]s]::text[];
	keys constant bigint := %[5]d;
	kinds constant bigint := array_length(types, 1);
	pad constant text := left((SELECT string_agg(md5(random()::text), '') FROM generate_series(0, %[2]d / 32)), %[2]d);
BEGIN
	FOR i IN 0 .. %[3]d - 1 LOOP
		CASE i %% %[6]d %[7]s
		END CASE;
		IF (i + 1) %% %[4]d = 0 THEN
			COMMIT;
		END IF;
	END LOOP;
END
$backlog$`, strings.Join(types, ", "), max(0, c.PayloadBytes-frame), c.Rows, c.RowsPerTxn, c.Keys, len(c.Tables), c.inserts())
}

// inserts returns a branch of block's CASE for each table.
func (c BacklogConfig) inserts() string {
	var branches strings.Builder
	for n, table := range c.Tables {
		// One row by VALUES, not SELECT ... FROM generate_series: four times as many small transactions per second.
		fmt.Fprintf(&branches, `
		WHEN %d THEN INSERT INTO %s (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), types[1 + i %% kinds], 'key-' || i / kinds %% keys, 'Changed',
			('{"pad": "' || pad || '", "version": ' || 1 + i / kinds / keys || '}')::jsonb);`, n, table)
	}
	return branches.String()
}
