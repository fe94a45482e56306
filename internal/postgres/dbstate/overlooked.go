package dbstate

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// Selection divides the ranked tables by the table lists. Excluded tables and members of an outbox are not among the others.
type Selection struct {
	Selected []RankedTable
	Others   []RankedTable
}

// Select ranks and divides the tables. It omits the OwnTables that the lists match.
func Select(ctx context.Context, conn *pgx.Conn, lists *Filter) (s Selection, _ error) {
	selects, err := lists.Selector(ctx, On(conn))
	if err != nil {
		return s, err
	}
	all, err := RankTables(ctx, conn)
	if err != nil {
		return s, err
	}
	for _, t := range all {
		switch {
		case selects(t.Name):
			s.Selected = append(s.Selected, t)
		case !lists.Match(t.Schema, t.Table) && !lists.Excludes(t.Schema, t.Table):
			s.Others = append(s.Others, t)
		}
	}
	outboxes, err := Resolve(ctx, conn, rankedOIDs(s.Selected))
	isMember := map[uint32]bool{}
	for _, members := range outboxes {
		for _, m := range members {
			isMember[m.OID] = true
		}
	}
	s.Others = slices.DeleteFunc(s.Others, func(t RankedTable) bool { return isMember[t.OID] })
	return s, err
}

func rankedOIDs(tables []RankedTable) []uint32 {
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		oids[i] = t.OID
	}
	return oids
}

// overlookedSQL returns those of the tables $1 that have a column for a payload and that no publication names,
// and whether anything shows that one of the tables $2 ever had a row.
var overlookedSQL = `SELECT ARRAY(SELECT t FROM unnest($1::oid[]) t
		WHERE EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = t AND attname ~* 'payload|content|body|data|serialized|value')
			AND NOT EXISTS (SELECT FROM pg_catalog.pg_publication_rel WHERE prrelid = t)),
	EXISTS (SELECT FROM ` + MembersSQL("$2::oid[]") + ` m JOIN pg_catalog.pg_class c ON c.oid = m.member
		WHERE c.reltuples > 0 OR pg_stat_get_tuples_inserted(c.oid) > 0)`

// Overlooked returns a few unselected tables that the application may be writing its events to.
//
// A table that a publication names, or that is marked for another relay, has a reader already. If the operator has chosen the lists,
// another table counts only while the selected ones are unused, or if it has the name of one in another schema. So an archive beside
// a working outbox does not.
func (s Selection) Overlooked(ctx context.Context, conn *pgx.Conn, relay string, defaultLists bool) ([]RankedTable, error) {
	likely := slices.DeleteFunc(slices.Clone(s.Others), func(t RankedTable) bool { return t.Likelihood != Likely })
	if len(likely) == 0 || len(s.Selected) == 0 {
		return nil, nil
	}
	var unread []uint32
	var used bool
	if err := conn.QueryRow(ctx, overlookedSQL, rankedOIDs(likely), rankedOIDs(s.Selected)).Scan(&unread, &used); err != nil {
		return nil, fmt.Errorf("look for other outbox tables: %w", err)
	}
	var suspects []Relation
	for _, t := range likely {
		namesake := slices.ContainsFunc(s.Selected, func(selected RankedTable) bool { return selected.Table == t.Table })
		if slices.Contains(unread, t.OID) && (!used || defaultLists || namesake) {
			suspects = append(suspects, Relation{OID: t.OID})
		}
	}
	described, err := Describe(ctx, conn, suspects, Details{Access: true})
	var overlooked []RankedTable
	for _, t := range described {
		if t.MarkedBy() == nil || t.HasMark(relay) {
			overlooked = append(overlooked, RankedTable{Name: t.Name, OID: t.OID, Likelihood: Likely})
		}
	}
	return Candidates(overlooked), err
}
