package catalog

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// Unlisted describes the database's pgoutput slots that are not in -slot.name.
type Unlisted struct {
	slots        map[string]*Slot
	publications map[dbstate.Name][]string // that publish inserts, by table
	rows         ProgressRows              // of the slots that belong to relays
}

// ReadUnlisted finds the slots that are not in listed.
func ReadUnlisted(ctx context.Context, conn *pgx.Conn, progress Progress, listed []string) (*Unlisted, error) {
	ignored := slices.Clone(listed)
	for _, name := range listed {
		ignored = append(ignored, start.MarkerName(name))
	}
	var names []string
	err := conn.QueryRow(ctx, `SELECT ARRAY(SELECT slot_name::text FROM pg_catalog.pg_replication_slots
		WHERE plugin = 'pgoutput' AND database = current_database() AND slot_name <> ALL ($1))`, ignored).Scan(&names)
	if err != nil {
		return nil, fmt.Errorf("list the other replication slots: %w", err)
	}
	u := &Unlisted{publications: map[dbstate.Name][]string{}}
	if len(names) == 0 {
		return u, nil
	}
	var publication string
	var table dbstate.Name
	err = pgsession.EachRow(ctx, conn, []any{&publication, &table.Schema, &table.Table}, func() error {
		u.publications[table] = append(u.publications[table], publication)
		return nil
	}, `SELECT v.pubname::text, v.schemaname::text, v.tablename::text FROM pg_catalog.pg_publication_tables v
		JOIN pg_catalog.pg_publication p USING (pubname) WHERE p.pubinsert`)
	if err != nil {
		return nil, fmt.Errorf("list the published tables: %w", err)
	}
	if u.rows, err = progress.Load(ctx, conn, names); err != nil {
		return nil, err
	}
	u.slots, err = Slots(ctx, conn, names)
	return u, err
}

// Streaming returns the slots that may stream a table. A slot's publications are visible only while
// it is active, and only with pg_read_all_stats. A slot whose publications are unknown is included,
// unless its progress rows show that it reads only other tables.
func (u *Unlisted) Streaming(layout *Layout, readers []Reader) (names []string) {
	publications := slices.Clone(u.publications[layout.name])
	for _, leaf := range layout.leafNames {
		publications = append(publications, u.publications[leaf]...)
	}
	for name, slot := range u.slots {
		if slot.query == "" && u.readsOnlyOthers(name, readers) {
			continue
		}
		if slices.ContainsFunc(publications, slot.mayRead) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// readsOnlyOthers reports a relay that records positions, and so has a row for each of its tables, but is not among a table's readers.
func (u *Unlisted) readsOnlyOthers(relay string, readers []Reader) bool {
	for _, row := range u.rows[relay] {
		if IsCurrent(row) {
			return !slices.ContainsFunc(readers, func(r Reader) bool { return r.Relay == relay })
		}
	}
	return false
}
