package dbstate

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The setup marks an outbox with a line in the table's comment. Unlike the publication, the slot and the
// progress table, that line is part of every dump of the outbox.
const (
	MarkPrefix = "Relayed by outbox-relay with slot.name " // followed by the name and markSuffix
	markSuffix = "."
	// AnyNameMark is the line that follows the mark of a migration.
	AnyNameMark = "Each environment may use another slot.name."
)

// Mark returns the line that says that a relay was set up for a table.
func Mark(relay string) string { return MarkPrefix + relay + markSuffix }

// Marked returns the OIDs of the tables whose comments may have the mark of any relay.
func Marked(ctx context.Context, conn *pgx.Conn) (map[uint32]bool, error) {
	rows, err := conn.Query(ctx, `SELECT objoid FROM pg_catalog.pg_description
		WHERE classoid = 'pg_catalog.pg_class'::pg_catalog.regclass AND objsubid = 0 AND pg_catalog.strpos(description, $1::text) > 0`, MarkPrefix)
	if err != nil {
		return nil, err
	}
	oids, err := pgx.CollectRows(rows, pgx.RowTo[uint32])
	marked := make(map[uint32]bool, len(oids))
	for _, oid := range oids {
		marked[oid] = true
	}
	return marked, err
}

// MarkedBy returns the relays that were set up for the table. It needs Details.Access.
func (t *Table) MarkedBy() (relays []string) {
	for line := range strings.Lines(t.Access.Comment) {
		if name, found := strings.CutPrefix(strings.TrimSpace(line), MarkPrefix); found {
			relays = append(relays, strings.TrimSuffix(name, markSuffix))
		}
	}
	return relays
}

// HasMark reports whether the relay was set up for the table, perhaps in another database. It needs Details.Access.
func (t *Table) HasMark(relay string) bool { return slices.Contains(t.MarkedBy(), relay) }

// MarkedByMigration reports whether a relay of any name may have been set up for the table. It needs Details.Access.
func (t *Table) MarkedByMigration() bool {
	return t.MarkedBy() != nil && strings.Contains(t.Access.Comment, AnyNameMark)
}
