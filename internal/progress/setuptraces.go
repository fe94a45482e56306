package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// MarkedBySetup reports whether -setup or a migration has prepared one of the tables that the relay tracks.
// The progress table must be migrated.
func (s Store) MarkedBySetup(ctx context.Context, conn *pgx.Conn) (marked bool, _ error) {
	err := conn.QueryRow(ctx, s.fill(`SELECT EXISTS (SELECT FROM $progress
		WHERE name = $1 AND (state ? 'migration' OR strpos(obj_description(outbox, 'pg_class'), $2) > 0))`), s.Relay, dbstate.Mark(s.Relay)).Scan(&marked)
	if err != nil {
		return false, fmt.Errorf("read the comments of the tables in %s: %w", s.Table, err)
	}
	return marked, nil
}

// UnsentSinceJoining returns the tables that had rows when they joined the relay, and whose progress does not
// cover those rows yet. The progress table must be migrated.
func (s Store) UnsentSinceJoining(ctx context.Context, conn *pgx.Conn) (tables []uint32, _ error) {
	err := conn.QueryRow(ctx, s.fill(`SELECT ARRAY(SELECT outbox::oid FROM $progress
		WHERE name = $1 AND (state ->> 'predating')::int8 > least(done, gap_lo[1] - 1))`), s.Relay).Scan(&tables)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.Table, err)
	}
	return tables, nil
}
