package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// Every environment runs the same migration, but a slot name is unique on its server. So a migration's rows belong to no relay
// until one uses them, and a relay that has no rows may give them its own name. It then starts as if the migration had been
// printed for it, under the usual rules for a missing slot and for existing rows.
//
// The key migration of such a row keeps the names with which it was printed. A later migration finds the relay by them.

const (
	printedSlotSQL        = `state #>> '{migration,slot}'`
	printedPublicationSQL = `state #>> '{migration,publication}'`

	relaySQL     = `split_part(name, ':', 1)`
	unusedRowSQL = `version = 0 AND owner IS NULL`
)

// migratedRelaysSQL lists the relays of the outboxes $2, and whether their rows are free. It leaves out those that
// a migration has set up with another publication than $1. A slot's row does not name its outboxes, but their comments do.
const migratedRelaysSQL = `SELECT relay,
		bool_and((` + unusedRowSQL + ` AND ` + printedPublicationSQL + ` = $1
			AND (name <> relay OR outbox::oid = ANY ($2::oid[]) OR ` + droppedSQL + `)) IS true)
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = relay AND database = current_database())
	FROM $progress CROSS JOIN ` + relaySQL + ` relay
	GROUP BY relay
	HAVING NOT bool_and((` + printedPublicationSQL + ` <> $1) IS true) AND bool_or(outbox::oid = ANY ($2::oid[]) OR (name <> relay AND (
		(cardinality($2::oid[]) = 0 AND ` + printedPublicationSQL + ` = $1) OR EXISTS (SELECT FROM unnest($2::oid[]) t
			WHERE strpos(obj_description(t, 'pg_class'), format($3::text, coalesce(` + printedSlotSQL + `, relay))) > 0))))`

// FindUnused returns the name of the rows that a migration has written for a relay's outboxes and publication, if that
// relay may take them over. It returns "" if the relay has rows, or if another one has used those or has a slot for them.
func FindUnused(ctx context.Context, conn *pgx.Conn, c *Config, publication string) (name string, _ error) {
	s := StoreOf(c)
	access, err := ReadAccess(ctx, conn, s.Table, "")
	if err != nil || !access.canReadState() || access.standby || access.Check(ToWrite) != nil {
		return "", err
	}
	err = briefly.Run(ctx, conn, func(ctx context.Context) (err error) {
		name, err = s.findUnused(ctx, conn, c, publication)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("look for the rows of a migration in %s: %w", s.Table, err)
	}
	return name, nil
}

func (s Store) findUnused(ctx context.Context, conn *pgx.Conn, c *Config, publication string) (string, error) {
	var possible bool
	err := conn.QueryRow(ctx, s.fill(`SELECT (bool_or(`+unusedRowSQL+` AND state ? 'migration') AND NOT bool_or(`+relaySQL+` = $1)) IS true
		FROM $progress`), s.Relay).Scan(&possible)
	if err != nil || !possible {
		return "", err
	}
	tables, err := Outboxes(ctx, conn, c, dbstate.Details{})
	if err != nil || (len(tables) == 0 && !c.Tables.None) {
		return "", err
	}
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		oids[i] = t.OID
	}
	rows, err := conn.Query(ctx, s.fill(migratedRelaysSQL), publication, oids, dbstate.Mark("%s"))
	if err != nil {
		return "", err
	}
	relays, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct {
		Name string
		Free bool
	}])
	if err != nil || len(relays) != 1 || !relays[0].Free {
		return "", err
	}
	return relays[0].Name, nil
}

// AwaitsRelay reports that a migration has written rows for a first start, and that this relay has used none. Unlike
// FindUnused, it needs only SELECT, and does not tell whether the relay may take them over.
func (s Store) AwaitsRelay(ctx context.Context, conn *pgx.Conn) (awaits bool, _ error) {
	access, err := ReadAccess(ctx, conn, s.Table, "")
	if err != nil || !access.canReadState() {
		return false, err
	}
	err = conn.QueryRow(ctx, s.fill(`SELECT (bool_or(waits) AND NOT bool_or(`+relaySQL+` = $1 AND NOT waits)) IS true
		FROM $progress, LATERAL (SELECT (fresh AND `+unusedRowSQL+` AND state ? 'migration') IS true AS waits) w`), s.Relay).Scan(&awaits)
	if err != nil {
		return false, fmt.Errorf("look for the rows of a migration in %s: %w", s.Table, err)
	}
	return awaits, nil
}

// A relay that has a slot drains it before it polls, unless its first start is proven. The migration has looked for a slot of another name.
const takeOverSQL = `UPDATE $progress SET name = $2::text || substr(name, length($1::text) + 1),
		mode = CASE WHEN start_position IS NULL AND EXISTS (SELECT FROM pg_catalog.pg_replication_slots
			WHERE slot_name = $2::text AND database = current_database()) THEN 'replication' ELSE mode END
	WHERE ` + relaySQL + ` = $1::text AND ` + unusedRowSQL + `
		AND NOT EXISTS (SELECT FROM $progress WHERE ` + relaySQL + ` = $2::text OR (` + relaySQL + ` = $1::text AND NOT (` + unusedRowSQL + `)))`

// TakeOver gives the relay the rows that FindUnused has found. It reports false if another process was faster.
func (s Store) TakeOver(ctx context.Context, conn *pgx.Conn, unused string) (taken bool, _ error) {
	err := briefly.Run(ctx, conn, func(ctx context.Context) error {
		tag, err := conn.Exec(ctx, s.fill(takeOverSQL), unused, s.Relay)
		taken = tag.RowsAffected() > 0
		return err
	})
	if err != nil {
		return false, fmt.Errorf("take over the rows of a migration in %s: %w", s.Table, err)
	}
	return taken, nil
}

// PrintedName returns the slot.name with which the relay's migrations were printed, or its own if it has no row from one.
// The progress table must be migrated.
func (s Store) PrintedName(ctx context.Context, conn *pgx.Conn) (name string, _ error) {
	err := conn.QueryRow(ctx, s.fill(`SELECT coalesce(min(`+printedSlotSQL+`), $1) FROM $progress WHERE `+relaySQL+` = $1`), s.Relay).Scan(&name)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", s.Table, err)
	}
	return name, nil
}

// TakenOverBy is the reverse of PrintedName: it returns the relay whose migrations were printed with this name, or "".
// The progress table must be migrated.
func (s Store) TakenOverBy(ctx context.Context, conn *pgx.Conn) (name string, _ error) {
	err := conn.QueryRow(ctx, s.fill(`SELECT coalesce(min(`+relaySQL+`), '') FROM $progress WHERE `+printedSlotSQL+` = $1`), s.Relay).Scan(&name)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", s.Table, err)
	}
	return name, nil
}
