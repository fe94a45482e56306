package provision

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/outboxtable"
	"github.com/outbox-relay/outbox-relay/internal/setup/discover"
	"github.com/outbox-relay/outbox-relay/replication"
)

// table is a table as the catalog describes it.
type table struct {
	replication.Name
	oid uint32 // 0 if it does not exist yet

	partitioned bool
	partition   bool
	unlogged    bool
	large       bool // it lacks the index, and is too large to scan while writers wait
	columns     []string
	rowSecurity bool
	exemptOwner string   // the owner, unless row-level security is forced
	policyRoles []string // that have a policy of their own

	hasPosition  bool
	sequence     string // of the position column, quoted; "" if it owns none
	sequenceOID  uint32
	identity     bool // the position is an identity column, so writers need no privilege on its sequence
	indexed      bool
	invalidIndex string   // left behind by an interrupted concurrent build
	candidates   []string // other columns that could be the position

	published       bool
	replicaIdentity bool
}

// progressRow is the relay's row for one outbox.
type progressRow struct {
	started          bool // a relay has used it
	awaitsFirstStart bool
}

const tableDetailsSQL = `SELECT c.oid, c.relkind = 'p', c.relispartition, c.relpersistence = 'u',
		CASE WHEN i.valid OR c.oid <> ALL ($4::oid[]) OR s.oid IS NULL AND NOT $5 THEN false
			ELSE (SELECT sum(pg_relation_size(member)) > pg_size_bytes('8 MB') FROM $members m(root, member)) END,
		ARRAY(SELECT attname::text FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
		c.relrowsecurity, CASE WHEN c.relforcerowsecurity THEN '' ELSE pg_get_userbyid(c.relowner)::text END,
		ARRAY(SELECT pg_get_userbyid(unnest(polroles))::text FROM pg_catalog.pg_policy WHERE polrelid = c.oid AND polcmd = '*' AND polpermissive),
		a.attnum IS NOT NULL, coalesce(s.oid::regclass::text, ''), coalesce(s.oid, 0), coalesce(a.attidentity <> '', false),
		coalesce(i.valid, false), coalesce(i.invalid, ''), coalesce(s.candidates, '{}'),
		EXISTS (SELECT FROM pg_catalog.pg_publication p WHERE p.pubname = $3 AND (p.puballtables $schemas
			OR EXISTS (SELECT FROM pg_catalog.pg_publication_rel WHERE prpubid = p.oid AND (prrelid = c.oid
				OR c.relispartition AND prrelid IN (SELECT pg_catalog.pg_partition_ancestors(c.oid)))))),
		$identity
	FROM pg_catalog.pg_class c
		LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attname = $2,
		LATERAL (SELECT bool_or(indisvalid) AS valid, max(indexrelid::regclass::text) FILTER (WHERE NOT indisvalid) AS invalid
			FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indkey[0] = a.attnum AND indpred IS NULL) i,
		LATERAL (SELECT max(q.seqrelid) FILTER (WHERE o.attnum = a.attnum) AS oid,
				array_agg(o.attname::text ORDER BY o.attnum) FILTER (WHERE o.attname <> $2 AND ` + discover.UsablePositionSQL + `) AS candidates
			FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_sequence q ON q.seqrelid = d.objid
				JOIN pg_catalog.pg_attribute o ON o.attrelid = c.oid AND o.attnum = d.refobjsubid
			WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = c.oid) s
	WHERE c.oid = ANY ($1::oid[])`

// publishedSchemaSQL needs PostgreSQL 15.
const publishedSchemaSQL = `OR EXISTS (SELECT FROM pg_catalog.pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = c.relnamespace)`

func (f *Facts) readTables(ctx context.Context, conn *pgx.Conn, c *Config) error {
	byOID, err := f.findTables(ctx, conn, c)
	if err != nil {
		return err
	}
	var schemas string
	if f.server.Major() >= 15 {
		schemas = publishedSchemaSQL
	}
	sql := strings.NewReplacer("$schemas", schemas, "$identity", discover.HasIdentitySQL, "$members", outboxtable.MembersSQL("ARRAY[c.oid]")).Replace(tableDetailsSQL)
	outboxes := []uint32{}
	for _, t := range f.outboxes {
		outboxes = append(outboxes, t.oid)
	}
	var t table
	return replication.EachRow(ctx, conn, []any{
		&t.oid, &t.partitioned, &t.partition, &t.unlogged, &t.large, &t.columns, &t.rowSecurity, &t.exemptOwner, &t.policyRoles,
		&t.hasPosition, &t.sequence, &t.sequenceOID, &t.identity, &t.indexed, &t.invalidIndex, &t.candidates, &t.published, &t.replicaIdentity,
	}, func() error {
		t.Name = byOID[t.oid].Name
		*byOID[t.oid] = t
		return nil
	}, sql,
		slices.Collect(maps.Keys(byOID)), c.Script.Position, c.Script.Publication, outboxes, c.AddPosition)
}

// findTables selects the tables. A child of an outbox is part of that outbox.
func (f *Facts) findTables(ctx context.Context, conn *pgx.Conn, c *Config) (map[uint32]*table, error) {
	support := append([]replication.Name{c.Script.Progress, c.PrunerState}, c.Inboxes...)
	f.tables = make(map[replication.Name]*table)
	byOID := make(map[uint32]*table)
	var t table
	var matched []uint32
	err := replication.EachRow(ctx, conn, []any{&t.oid, &t.Schema, &t.Table}, func() error {
		isSupport := slices.Contains(support, t.Name)
		if !isSupport && !c.Filter.Match(t.Schema, t.Table) {
			return nil
		}
		found := new(t)
		f.tables[t.Name], byOID[t.oid] = found, found
		if !isSupport {
			f.outboxes, matched = append(f.outboxes, found), append(matched, t.oid)
		}
		return nil
	}, `SELECT c.oid, n.nspname::text, c.relname::text
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relkind IN ('r', 'p') AND n.nspname !~ '^(pg_|information_schema$)' ORDER BY 2, 3`)
	if err != nil {
		return nil, err
	}
	outboxes, err := outboxtable.Resolve(ctx, conn, matched)
	if err != nil {
		return nil, err
	}
	f.outboxes = slices.DeleteFunc(f.outboxes, func(t *table) bool {
		_, isOutbox := outboxes[t.oid]
		return !isOutbox
	})
	if len(f.outboxes) > 0 {
		return byOID, nil
	}
	all, err := discover.Tables(ctx, conn)
	for _, t := range discover.Candidates(all) {
		if t.Likelihood == discover.Likely {
			f.similar = append(f.similar, t.Name)
		}
	}
	return byOID, err
}

func (f *Facts) readProgress(ctx context.Context, conn *pgx.Conn, c *Config) error {
	progress := f.tables[c.Script.Progress]
	if progress == nil {
		f.rows = map[uint32]progressRow{}
		return nil
	}
	var readable bool
	err := conn.QueryRow(ctx, `SELECT has_table_privilege($1::oid, 'SELECT') AND has_schema_privilege($2::text, 'USAGE')
		AND (NOT row_security_active($1::oid) OR current_user = ANY ($3::text[]))`, progress.oid, progress.Schema, progress.policyRoles).Scan(&readable)
	if err != nil || !readable {
		return err
	}
	f.rows = map[uint32]progressRow{}
	firstStart := "false"
	if slices.Contains(progress.columns, "start_position") {
		firstStart = "mode = 'polling' AND start_position IS NOT NULL"
	}
	var oid uint32
	var ofSlot bool
	var row progressRow
	return replication.EachRow(ctx, conn, []any{&oid, &ofSlot, &row.started, &row.awaitsFirstStart}, func() error {
		if ofSlot {
			f.slotRow = new(row)
		} else {
			f.rows[oid] = row
		}
		return nil
	}, `SELECT outbox::oid, name = $2, NOT fresh, fresh AND (name = $2 OR `+firstStart+`)
		FROM `+progress.SQL()+` WHERE name IN ($1, $2)`, c.Script.Name, c.Script.SlotRowName())
}
