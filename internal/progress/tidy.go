package progress

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// A setup reads the relay's mode without a lock, so a switch can overtake it. Version 0 marks a row
// that no relay has used. It gets what the setup would have written a moment later.
const alignSQL = `UPDATE $progress p SET mode = used.mode, done = CASE WHEN used.mode = 'replication' AND used.started THEN 0 ELSE done END
	FROM (SELECT max(mode) AS mode, bool_or(NOT fresh) AS started FROM $progress
		WHERE name = $1 AND version > 0 AND NOT ` + droppedSQL + ` HAVING min(mode) = max(mode)) used
	WHERE name = $1 AND version = 0 AND p.mode <> used.mode`

// The row of a dropped table is evidence that the relay has run, and may hold its lease or its slot's limit.
// So it stays, but under an OID at the end of the range, which no restored server has given away.
const (
	parkedSQL = `outbox::oid::int8 > 4294000000`
	parkSQL   = `WITH dropped AS MATERIALIZED (SELECT stored_at, outbox FROM $rows p WHERE ` + droppedSQL + `),
		moved AS (SELECT stored_at, (coalesce((SELECT min(outbox::int8) FROM dropped WHERE ` + parkedSQL + `), 4294967295) - row_number() OVER ())::oid AS place
			FROM dropped WHERE NOT ` + parkedSQL + ` AND outbox <> ALL (coalesce($3::oid[], '{}')))
	UPDATE $progress SET outbox = place FROM moved WHERE name = $1 AND ctid = stored_at
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_class WHERE oid = place)
		AND NOT EXISTS (SELECT FROM $progress WHERE name = $1 AND ` + leasedSQL + `)`
)

// Tidy adapts the rows of tables that have come or gone: it gives new rows the relay's mode, and detaches
// those of dropped tables from their OIDs. It leaves alone the tables that the caller still uses, and must run in a transaction.
func (s Store) Tidy(ctx context.Context, conn *pgx.Conn, inUse []uint32) error {
	park := strings.NewReplacer("$rows", s.identifiedRowsSQL(), "$progress", s.Table.SQL()).Replace(parkSQL)
	_, err := conn.Exec(ctx, park, s.Relay, s.Owner, inUse)
	if err == nil {
		_, err = conn.Exec(ctx, s.fill(alignSQL), s.Relay)
	}
	if err != nil {
		return fmt.Errorf("update %s: %w", s.Table, err)
	}
	return nil
}

// CheckMode returns nil if the rows of existing tables are in a mode, or will be after Tidy.
func (s Store) CheckMode(rows []Row, mode Mode) error {
	used := slices.ContainsFunc(rows, func(r Row) bool { return r.Version > 0 })
	var same, other bool
	for _, r := range rows {
		if r.Version > 0 || !used {
			same, other = same || r.Mode == string(mode), other || r.Mode != string(mode)
		}
	}
	switch {
	case same && other:
		return s.mixedModes()
	case other:
		return ErrModeChanged
	}
	return nil
}

// mixedModes is the error for progress rows that disagree about the mode.
func (s Store) mixedModes() error {
	return Misconfigured(repair.SQL(
		fmt.Errorf("the rows of relay %s in %s name different modes; polling all tables first may send duplicates, and is safe only %s",
			s.Relay, s.Table, repair.IfRowsAreKept),
		s.fill(`UPDATE $progress SET mode = 'polling', version = version + 1 WHERE name = `)+pgsession.Literal(s.Relay)))
}
