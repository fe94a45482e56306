package catalog

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/proof"
	"github.com/outbox-relay/outbox-relay/replication"
)

// Progress is where relays that poll keep how far they are (package polling).
type Progress struct {
	Table  replication.Name
	Column string // of the outbox, with the position
}

// Polls returns the relays that poll the table now, by their names.
func (p Progress) Polls(ctx context.Context, conn *pgx.Conn, t *Table) (relays []string, err error) {
	var may *bool // nil if there is no such table
	err = conn.QueryRow(ctx, `SELECT has_table_privilege(to_regclass($1), 'SELECT')`, p.Table.SQL()).Scan(&may)
	switch {
	case err == nil && may == nil:
		return nil, nil
	case err == nil && !*may:
		return nil, replication.Configuration.Problem("privilege", "this role may not see how far relays are that poll %s; run: GRANT SELECT ON %s TO %s", t.Name, p.Table.SQL(), replication.Quote(conn.Config().User))
	case err == nil:
		err = conn.QueryRow(ctx, "SELECT coalesce(array_agg(name), '{}') FROM "+p.Table.SQL()+" WHERE outbox = $1::oid AND mode = 'polling'", t.OID).Scan(&relays)
	}
	if err != nil {
		return nil, fmt.Errorf("look up who polls %s: %w", t.Name, err)
	}
	return relays, nil
}

// Delivered reports whether a relay that polls has delivered every row of transactions below a number, all of which have ended: what it has
// not is behind its position, or in a gap of it. That says nothing of rows with numbers that come again, as after TRUNCATE … RESTART
// IDENTITY, until the relay has taken notice.
func (p Progress) Delivered(ctx context.Context, conn *pgx.Conn, t *Table, relay string, below proof.XID) (done bool, err error) {
	column := replication.Quote(p.Column)
	var sequence string
	var may bool
	err = conn.QueryRow(ctx, `SELECT s, has_sequence_privilege(s, 'SELECT') FROM pg_get_serial_sequence($1, $2) s`, t.SQL(), p.Column).Scan(&sequence, &may)
	if err == nil && !may {
		return false, replication.Configuration.Problem("privilege", "this role may not see which positions of %s are drawn; run: GRANT SELECT ON SEQUENCE %s TO %s", t.Name, sequence, replication.Quote(conn.Config().User))
	}
	if err != nil {
		return false, fmt.Errorf("look for the sequence of %s: %w", t.Name, err)
	}
	err = conn.QueryRow(ctx, fmt.Sprintf(`SELECT NOT EXISTS (SELECT FROM %[1]s WHERE %[2]s > r.done AND %[3]s)
			AND NOT EXISTS (SELECT FROM unnest(r.gap_lo, r.gap_hi) g(lo, hi) WHERE EXISTS (SELECT FROM %[1]s WHERE %[2]s BETWEEN g.lo AND g.hi AND %[3]s))
			AND r.done <= coalesce(pg_sequence_last_value($3::text::regclass), 0)
		FROM %[4]s r WHERE r.name = $1 AND r.outbox = $2::oid`, t.SQL(), column, below.Before(), p.Table.SQL()), relay, t.OID, sequence).Scan(&done)
	if err != nil {
		return false, fmt.Errorf("ask how far relay %q is in %s: %w", relay, t.Name, err)
	}
	return done, nil
}
