package prune

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/proof"
	"github.com/outbox-relay/outbox-relay/replication"
)

// SetupSQL makes a role for the pruner of these tables, what it may, and the table of its state.
func SetupSQL(role string, tables []replication.Name, state replication.Name) string {
	var b strings.Builder
	role = replication.Quote(role)
	fmt.Fprintf(&b, `-- As a superuser, or the administrator of a managed service:
CREATE ROLE %[1]s LOGIN PASSWORD 'change me';

-- Optional: to see who reads which slot.
GRANT pg_read_all_stats TO %[1]s;

-- Optional, from PostgreSQL 15 on: to recognize a slot after restarts. Without it some more rows are kept.
GRANT EXECUTE ON FUNCTION pg_catalog.pg_stat_reset_replication_slot(text) TO %[1]s;

-- The outbox:
`, role)
	for _, t := range tables {
		fmt.Fprintf(&b, "GRANT USAGE ON SCHEMA %s TO %s;\nGRANT SELECT, DELETE ON %s TO %s;\n", replication.Quote(t.Schema), role, t.SQL(), role)
	}
	b.WriteString(`
-- What the pruner knows, in the same database:
`)
	fmt.Fprintf(&b, "%s;\n%s;\n", createState(state), grantState(role, state))
	return b.String()
}

func createState(state replication.Name) string {
	return "CREATE TABLE " + state.SQL() + " (name text PRIMARY KEY, state jsonb NOT NULL, updated_at timestamptz NOT NULL DEFAULT now())"
}

func grantState(role string, state replication.Name) string {
	return fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s; GRANT SELECT, INSERT, UPDATE ON %s TO %s", replication.Quote(state.Schema), role, state.SQL(), role)
}

// loadLedger reads what is known of the table; an empty ledger if nothing is.
func (s *pass) loadLedger(ctx context.Context) (*proof.Ledger, error) {
	state, l := s.cfg.State, &proof.Ledger{}
	var text []byte
	err := s.conn.QueryRow(ctx, "SELECT state::text FROM "+state.SQL()+" WHERE name = $1", s.table.String()).Scan(&text)
	if errors.Is(err, pgx.ErrNoRows) {
		return l, nil
	}
	if err != nil {
		return nil, s.stateError("read", err)
	}
	if err := json.Unmarshal(text, l); err != nil {
		return nil, replication.Human.Problem("state", "the pruner's state of %s cannot be read: %w; without it the pruner starts anew, and keeps the rows that are there now "+
			"(see -assume.relayed.before); run: DELETE FROM %s WHERE name = %s", s.table, err, state.SQL(), replication.Literal(s.table.String()))
	}
	return l, nil
}

// saveLedger writes it. A dry run leaves no trace.
func (s *pass) saveLedger(ctx context.Context) error {
	if s.cfg.DryRun {
		return nil
	}
	text, err := json.Marshal(s.ledger)
	if err == nil {
		_, err = s.conn.Exec(ctx, "INSERT INTO "+s.cfg.State.SQL()+" AS s (name, state) VALUES ($1, $2::jsonb) ON CONFLICT (name) DO UPDATE SET state = excluded.state, updated_at = now()",
			s.table.String(), string(text))
	}
	if err != nil {
		return s.stateError("write", err)
	}
	return nil
}

// stateError adds what to do about a missing table or privilege.
func (s *pass) stateError(do string, err error) error {
	err = fmt.Errorf("%s the pruner's state in %s: %w", do, s.cfg.State, err)
	grant := grantState(replication.Quote(s.conn.Config().User), s.cfg.State)
	switch {
	case hasCode(err, "42P01"): // undefined_table
		return replication.Configuration.Problem("state", "%w; if it has another name, give that with -state.table, else run: %s; %s", err, createState(s.cfg.State), grant)
	case hasCode(err, "42501"): // insufficient_privilege
		return replication.Configuration.Problem("state", "%w; run: %s", err, grant)
	}
	return err
}

// isLocked reports that a lock was not to be had in time (lock_not_available).
func isLocked(err error) bool { return hasCode(err, "55P03") }

func hasCode(err error, code string) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == code
}
