package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/outboxtable"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/repair"
	"github.com/outbox-relay/outbox-relay/replication"
)

// Table is what the catalog says about an outbox table.
type Table struct {
	OID          uint32
	Schema, Name string
	Partitioned  bool
	Partition    bool       // of a table that is not an outbox; it cannot be tracked
	Unlogged     bool       // it or one of its partitions
	cascade      foreignKey // that deletes its rows; zero if there is none

	MayRead     bool
	RowSecurity bool   // applies to this role
	Column      string // type of the position's column, "" if there is none
	NotNull     bool
	Sequence    string // that the INSERT draws it from, "" for none
	SequenceOID uint32
	MayLook     bool  // at the sequence
	Cache       int64 // numbers that a session takes at once
	Step        int64
	Indexed     bool

	Mode  string // of its row of progress, "" if there is none
	Done  int64
	Gaps  int64 // numbers in them
	Fresh bool
	Owner string // of the lease
}

// foreignKey is a constraint of an outbox or of one of its members.
type foreignKey struct {
	name  string
	table replication.Name
}

func (t *Table) Quoted() string { return pgx.Identifier{t.Schema, t.Name}.Sanitize() }

// String is the table's name as options take it.
func (t *Table) String() string { return t.Schema + "." + t.Name }

// Hazards returns the ways in which the table can lose rows before they are polled.
func (t *Table) Hazards() (hazards []string) {
	if t.Unlogged {
		hazards = append(hazards, "the outbox or one of its partitions is UNLOGGED, so a PostgreSQL crash or failover loses its undelivered events; "+
			"run ALTER TABLE ... SET LOGGED")
	}
	if key := t.cascade; key.name != "" {
		hazards = append(hazards, fmt.Sprintf("foreign key %s has ON DELETE CASCADE, so deleting a referenced row deletes events that may not have been polled; "+
			"run %s", key.name, repair.WithLockTimeout("ALTER TABLE "+key.table.SQL()+" DROP CONSTRAINT "+replication.Quote(key.name))))
	}
	return hazards
}

const tablesSQL = `SELECT c.oid, n.nspname::text, c.relname::text, c.relkind = 'p',
		c.relispartition, c.relpersistence = 'u',
		has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'), row_security_active(c.oid),
		coalesce(format_type(a.atttypid, NULL), ''), coalesce(a.attnotnull, false), coalesce(s.seqrelid::regclass::text, ''),
		coalesce(s.looks, false), coalesce(s.seqcache, 0), coalesce(s.seqincrement, 0),
		coalesce(s.seqrelid, 0),
		CASE WHEN c.relhastriggers OR c.relkind = 'p' THEN coalesce((SELECT min(conname::text) FROM pg_catalog.pg_constraint
			WHERE conrelid = c.oid AND confdeltype = 'c' AND conparentid = 0), '') ELSE '' END,
		EXISTS (SELECT FROM pg_catalog.pg_index i WHERE i.indrelid = c.oid AND i.indkey[0] = a.attnum AND i.indisvalid AND i.indpred IS NULL)
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attname = $1 AND NOT a.attisdropped
	LEFT JOIN LATERAL (SELECT q.*, has_sequence_privilege(q.seqrelid, 'SELECT') AS looks FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_sequence q ON q.seqrelid = d.objid
		LEFT JOIN pg_catalog.pg_attrdef f ON f.adrelid = c.oid AND f.adnum = a.attnum
		WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = c.oid AND d.refobjsubid = a.attnum
			AND (a.attidentity <> '' OR pg_get_expr(f.adbin, f.adrelid) LIKE 'nextval(%') LIMIT 1) s ON true
	WHERE c.relkind IN ('r', 'p') ORDER BY 2, 3`

// Find returns the outbox tables, with what the progress table says about them.
func Find(ctx context.Context, conn *pgx.Conn, c *progress.Config) ([]*Table, error) {
	var found []*Table
	var t Table
	var cascade string
	cascades := map[uint32]foreignKey{}
	err := replication.EachRow(ctx, conn, []any{&t.OID, &t.Schema, &t.Name, &t.Partitioned, &t.Partition, &t.Unlogged, &t.MayRead, &t.RowSecurity,
		&t.Column, &t.NotNull, &t.Sequence, &t.MayLook, &t.Cache, &t.Step, &t.SequenceOID, &cascade, &t.Indexed}, func() error {
		if cascade != "" {
			cascades[t.OID] = foreignKey{cascade, replication.Name{Schema: t.Schema, Table: t.Name}}
		}
		if c.Tables.Match(t.Schema, t.Name) && t.String() != c.Progress.String() {
			one := t
			found = append(found, &one)
		}
		return nil
	}, tablesSQL, c.Position)
	if err != nil {
		return nil, fmt.Errorf("look up the outbox tables: %w", err)
	}
	return withoutMembers(ctx, conn, found, cascades)
}

// withoutMembers removes the tables whose rows belong to another outbox, and notes the hazards of the members.
func withoutMembers(ctx context.Context, conn *pgx.Conn, matched []*Table, cascades map[uint32]foreignKey) ([]*Table, error) {
	oids := make([]uint32, len(matched))
	for i, t := range matched {
		oids[i] = t.OID
	}
	outboxes, err := outboxtable.Resolve(ctx, conn, oids)
	if err != nil {
		return nil, err
	}
	var tables []*Table
	for _, t := range matched {
		if members, isOutbox := outboxes[t.OID]; isOutbox {
			t.cascade = cascades[t.OID]
			for _, m := range members {
				t.Unlogged, t.cascade = t.Unlogged || m.Unlogged, cmp.Or(t.cascade, cascades[m.OID])
			}
			tables = append(tables, t)
		}
	}
	return tables, nil
}

// refuseStandby keeps a relay that met a standby, as it happens after a failover,
// trying: it finds the primary when the address leads there.
func refuseStandby(ctx context.Context, conn *pgx.Conn) error {
	var standby bool
	if err := conn.QueryRow(ctx, `SELECT pg_is_in_recovery()`).Scan(&standby); err != nil {
		return fmt.Errorf("check whether the server is a standby: %w", err)
	}
	if standby {
		return &replication.Problem{Class: replication.Transient, Reason: "standby", Err: errors.New("connected to a standby, where progress cannot be recorded; " +
			"add target_session_attrs=read-write to the connection string, or point the pooler at the primary")}
	}
	return nil
}

// indexes is the statement that makes the index.
func indexes(c *progress.Config, t *Table) string {
	on := "ON " + t.Quoted() + " (" + replication.Quote(c.Position) + ")"
	if t.Partitioned { // PostgreSQL cannot build it concurrently
		return repair.WithLockTimeout("CREATE INDEX " + on)
	}
	return "CREATE INDEX CONCURRENTLY " + on
}
