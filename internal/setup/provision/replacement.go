package provision

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
)

// maxCountedRows keeps a large table from delaying the setup.
const maxCountedRows = 1_000_000

// hasRetiredTable reports a progress row whose table is no longer an outbox. A new outbox may be its replacement.
func (f *Facts) hasRetiredTable() bool {
	for oid := range f.rows {
		if !slices.ContainsFunc(f.outboxes, func(t *table) bool { return t.OID == oid }) {
			return true
		}
	}
	return false
}

// readReplacements counts the rows of the outboxes that may replace another one.
func (f *Facts) readReplacements(ctx context.Context, conn *pgx.Conn, _ *Config) error {
	if !f.hasRetiredTable() {
		return nil
	}
	for _, t := range f.outboxes {
		if f.hasRow(t.OID) || !t.Usage || !t.Select || t.RowSecurity || slices.Contains(f.locked, t.String()) {
			continue
		}
		err := conn.QueryRow(ctx, "SELECT count(*) FROM (SELECT FROM "+t.SQL()+" LIMIT $1) counted", maxCountedRows).Scan(&t.replacementRows)
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *planner) warnAboutReplacement(t *table) {
	if t.replacementRows == 0 {
		return
	}
	count := fmt.Sprint(t.replacementRows)
	if t.replacementRows == maxCountedRows {
		count = "at least " + count
	}
	p.warn("%s already has %s rows. %s", t, count, eligibility.ReplacementHazard)
}
