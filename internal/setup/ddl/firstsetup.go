package ddl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// TrackFirst is Track as plain statements, for a migration that sets up a relay. It reads none of
// the table's rows, so it works at any isolation level.
func (s *Setup) TrackFirst(t *dbstate.Table, firstIf string) []string {
	const comment = "-- The relay begins after the existing rows. It may create its slot only if no earlier one can have been lost.\n"
	if t.Position.Type == "" {
		return append(s.addPosition(t), comment+s.store().AddFirstRowSQL(t.Name, "", firstIf))
	}
	return []string{
		"-- Wait for the open inserts.\nLOCK TABLE " + t.SQL() + " IN SHARE ROW EXCLUSIVE MODE",
		comment + s.store().AddFirstRowSQL(t.Name, t.Position.Sequence, firstIf),
	}
}

func (s *Setup) addPosition(t *dbstate.Table) []string {
	comment := "-- " + wrap(strings.Fields("Add the position, which locks the table briefly; "+repair.ColumnHazard), " ", "-- ") + ".\n"
	table, column, sequence := t.SQL(), pgsession.Quote(s.Position), s.SequenceName(t.Name)
	if t.Kind != dbstate.Partitioned && len(t.Members) == 0 {
		// ONLY fails in an environment in which the table has children, whose inserts an identity would break.
		return []string{
			comment + fmt.Sprintf("ALTER TABLE ONLY %s ADD COLUMN %s bigint NOT NULL DEFAULT 0", table, column),
			fmt.Sprintf("ALTER TABLE %s ALTER %s DROP DEFAULT,\n    ALTER %[2]s ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME %s)", table, column, sequence),
		}
	}
	return []string{
		comment + fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s bigint NOT NULL DEFAULT 0", table, column),
		"-- Child tables would not inherit an identity. They do inherit a default, which every writer must be allowed to call.\nCREATE SEQUENCE " + sequence,
		do(fmt.Sprintf("BEGIN\n    EXECUTE format('ALTER SEQUENCE %%s OWNER TO %%s', %s,\n        (SELECT relowner::regrole FROM pg_class WHERE oid = %s::regclass));\nEND",
			pgsession.Literal(sequence), pgsession.Literal(table))),
		fmt.Sprintf("ALTER SEQUENCE %s OWNED BY %s.%s", sequence, table, column),
		fmt.Sprintf("GRANT USAGE ON SEQUENCE %s TO PUBLIC", sequence),
		fmt.Sprintf("ALTER TABLE %s ALTER %s SET DEFAULT nextval(%s)", table, column, pgsession.Literal(sequence)),
	}
}

// A publication may be the trace of a lost slot, but that slot had no events unless an outbox has had a row. Being empty
// does not show that, because writers may delete their rows. VACUUM then truncates the table, but also sets reltuples.
const evidenceSQL = `NOT EXISTS (SELECT FROM pg_class WHERE oid = ANY ($tables) -- relayed before
            AND strpos(obj_description(oid, 'pg_class'), $mark) > 0)
        AND (NOT EXISTS (SELECT FROM pg_publication WHERE pubname = $publication)
            OR NOT EXISTS (SELECT FROM pg_class WHERE $storing -- has ever had a row
                AND (pg_relation_size(oid) > 0 OR reltuples >= 0 OR pg_stat_get_tuples_inserted(oid) > 0 OR relhassubclass)))`

// FirstStartSQL returns a condition for a migration: no slot that the relay may have had for the existing outboxes can have held events.
// The relay's earlier progress rows decide, where it has any.
func (s *Setup) FirstStartSQL(existing []dbstate.Relation) string {
	store := s.store()
	sql := "NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = " + store.NameSQL() + " AND database = current_database())"
	if len(existing) == 0 {
		return sql
	}
	var names []string
	for _, t := range existing {
		names = append(names, pgsession.Literal(t.SQL()))
	}
	tables := "ARRAY[" + strings.Join(names, ", ") + "]::regclass[]"
	storing := "oid = ANY (" + tables + ")"
	if slices.ContainsFunc(existing, func(t dbstate.Relation) bool { return t.Kind == dbstate.Partitioned }) {
		storing = "relkind <> 'p' AND oid IN (SELECT coalesce(relid, t) FROM unnest(" + tables + ") t LEFT JOIN pg_partition_tree(t) ON true)"
	}
	evidence := strings.NewReplacer("$tables", tables, "$storing", storing,
		"$mark", pgsession.Literal(dbstate.Mark(s.Name)), "$publication", pgsession.Literal(s.Publication)).Replace(evidenceSQL)
	if store.LooksUpName() {
		evidence = "coalesce(" + store.AwaitsFirstStartSQL() + ",\n        " + evidence + ")"
	}
	return sql + "\n        AND " + evidence
}
