package start

import (
	"context"
	"fmt"

	"github.com/outbox-relay/outbox-relay/replication"
)

// selection returns the rows to read from a table. Without an explicit order, they are sorted
// by the position column if a sequence numbers it.
func (s *Snapshot) selection(ctx context.Context, t *Table) (replication.Selection, error) {
	chosen := s.chosen
	if chosen.OrderBy != "" || chosen.Position == "" {
		return chosen, nil
	}
	var numbered bool
	err := s.conn.QueryRow(ctx, `SELECT coalesce((SELECT has_table_privilege(attrelid, 'SELECT') AND pg_get_serial_sequence(attrelid::regclass::text, attname) IS NOT NULL
		FROM pg_catalog.pg_attribute WHERE attrelid = $1 AND attname = $2), false)`, t.OID, chosen.Position).Scan(&numbered)
	if err != nil {
		return chosen, fmt.Errorf("look up column %s of %s: %w", chosen.Position, t, err)
	}
	if numbered {
		return chosen.ByPosition(chosen.Position), nil
	}
	return chosen, nil
}
