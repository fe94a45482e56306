package provision

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
)

// maxCountedRows keeps a large table from delaying the setup.
const maxCountedRows = 1000

// countJoiningRows counts the rows of the outboxes that are new to a relay which was set up before.
func (f *Facts) countJoiningRows(ctx context.Context, conn *pgx.Conn, _ *Config) error {
	if len(f.rows) == 0 {
		return nil
	}
	for _, t := range f.outboxes {
		if f.hasRow(t.OID) || !t.Usage || !t.Select || t.RowSecurity || slices.Contains(f.locked, t.String()) {
			continue
		}
		err := conn.QueryRow(ctx, "SELECT count(*) FROM (SELECT FROM "+t.SQL()+" LIMIT $1) counted", maxCountedRows).Scan(&t.joiningRows)
		if err != nil {
			return err
		}
	}
	return nil
}

// warnAboutJoiningRows applies to every table with rows, because the database does not show whether they are new events or copies.
func (p *planner) warnAboutJoiningRows(t *table) {
	if t.joiningRows == 0 {
		return
	}
	count := fmt.Sprint(t.joiningRows)
	if t.joiningRows == maxCountedRows {
		count = "at least " + count
	}
	p.warn("%s already has %s rows. %s", t, count, eligibility.ReplacementHazard)
}
