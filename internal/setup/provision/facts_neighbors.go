package provision

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// neighborFacts describe who else uses the database.
type neighborFacts struct {
	// unselected has the tables outside the options that look like an outbox, or that the relay's
	// progress rows or its publication name.
	unselected      []neighbor
	trackedByOthers map[uint32]string // the relays with other names, by outbox
	otherSlots      []string          // logical slots of this database
	peers           progress.Peers

	sharedPublications []dbstate.SharedPublication

	// The rest matters only for the tables that the setup creates.
	defaultWriters map[string][]string // by schema, or "" for all: the roles that default privileges let write a new table
	managers       map[string]string   // by schema, or "" for a new one: who manages it, if that role could not alter a new table
	administrator  string
	ownerGrants    ownerGrants
}

// neighbor is a table that the options do not select.
type neighbor struct {
	dbstate.Table
	lookAlike    bool
	published    bool // by the relay's publication
	publishedAny bool // by name, in any publication
}

func (f *Facts) readNeighbors(ctx context.Context, conn *pgx.Conn, c *Config) error {
	for _, read := range []func(context.Context, *pgx.Conn, *Config) error{
		f.readUnselected, f.readSharedPublications, f.readDefaultWriters, f.readManagers, f.readOwnerGrants, f.readPeers,
	} {
		if err := read(ctx, conn, c); err != nil {
			return err
		}
	}
	return nil
}

func (f *Facts) readPeers(ctx context.Context, conn *pgx.Conn, c *Config) (err error) {
	f.peers, err = progress.Store{Table: c.Script.Progress, Relay: c.Script.Name}.ReadPeers(ctx, conn, oidsOf(f.outboxes))
	return err
}

func (f *Facts) readUnselected(ctx context.Context, conn *pgx.Conn, c *Config) error {
	var publishedAny []uint32
	err := conn.QueryRow(ctx, `SELECT ARRAY(SELECT prrelid FROM pg_catalog.pg_publication_rel),
		ARRAY(SELECT slot_name::text FROM pg_catalog.pg_replication_slots WHERE database = current_database() AND slot_name <> $1 ORDER BY 1)`,
		c.Script.Name).Scan(&publishedAny, &f.otherSlots)
	if err != nil {
		return err
	}
	ranked, err := dbstate.RankTables(ctx, conn)
	if err != nil {
		return err
	}
	lookAlike, own := map[uint32]bool{}, map[uint32]bool{}
	for _, t := range ranked {
		lookAlike[t.OID] = t.Likelihood == dbstate.Likely
	}
	for _, t := range f.tables {
		own[t.OID] = true
		for _, m := range t.Members {
			own[m.OID] = true
		}
	}
	tables, err := f.describe(ctx, conn, dbstate.Details{Position: c.Script.Position, Access: true}, func(r dbstate.Relation) bool {
		tracked := f.hasRow(r.OID)
		return !own[r.OID] && (tracked || lookAlike[r.OID] || f.publication.Entry(r).Named)
	})
	for _, t := range tables {
		f.unselected = append(f.unselected, neighbor{
			Table:        *t,
			lookAlike:    lookAlike[t.OID],
			published:    f.publication.Entry(t.Relation).Coverage != dbstate.Unpublished,
			publishedAny: slices.Contains(publishedAny, t.OID),
		})
	}
	return err
}

func (f *Facts) readSharedPublications(ctx context.Context, conn *pgx.Conn, c *Config) (err error) {
	f.sharedPublications, err = dbstate.SharedPublications(ctx, conn, c.Script.Name, c.Script.Publication)
	return err
}

func (f *Facts) readDefaultWriters(ctx context.Context, conn *pgx.Conn, _ *Config) error {
	f.defaultWriters = map[string][]string{}
	var schema, name string
	return pgsession.EachRow(ctx, conn, []any{&schema, &name}, func() error {
		f.defaultWriters[schema] = append(f.defaultWriters[schema], name)
		return nil
	}, `SELECT DISTINCT coalesce(n.nspname::text, ''), CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(a.grantee)::text END
		FROM pg_catalog.pg_default_acl d LEFT JOIN pg_catalog.pg_namespace n ON n.oid = d.defaclnamespace, aclexplode(d.defaclacl) a
		WHERE d.defaclobjtype = 'r' AND pg_get_userbyid(d.defaclrole) = current_user AND a.grantee <> d.defaclrole
			AND a.privilege_type IN ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE')`)
}

// readManagers takes the role that owns most of a schema's tables for its manager, or else the schema's owner.
// The database's owner stands in for that of public.
func (f *Facts) readManagers(ctx context.Context, conn *pgx.Conn, c *Config) error {
	var capable []string
	err := conn.QueryRow(ctx, `SELECT current_user::text,
			ARRAY(SELECT rolname::text FROM pg_catalog.pg_roles WHERE pg_has_role(oid, current_user, 'USAGE')),
			(SELECT jsonb_build_object('', pg_get_userbyid(datdba), 'public', pg_get_userbyid(datdba))
				|| (SELECT jsonb_object_agg(nspname, pg_get_userbyid(nspowner)) FROM pg_catalog.pg_namespace WHERE nspname <> 'public')
			FROM pg_catalog.pg_database WHERE datname = current_database())`).Scan(&f.administrator, &capable, &f.managers)
	if err != nil {
		return err
	}
	const sampled = 100 // tables of each schema
	remaining := map[string]int{}
	for _, name := range append(c.supportTables(), c.plainNames()...) {
		if f.tables[name] == nil {
			remaining[name.Schema] = sampled
		}
	}
	tables, err := f.describe(ctx, conn, dbstate.Details{Access: true}, func(r dbstate.Relation) bool {
		remaining[r.Schema]--
		return remaining[r.Schema] >= 0 && !slices.Contains(c.supportTables(), r.Name)
	})
	type ownerIn struct{ schema, role string }
	owned := map[ownerIn]int{}
	for _, t := range tables {
		key := ownerIn{t.Schema, t.Access.Owner}
		if owned[key]++; owned[key] > owned[ownerIn{t.Schema, f.managers[t.Schema]}] {
			f.managers[t.Schema] = key.role
		}
	}
	maps.DeleteFunc(f.managers, func(_, role string) bool { return slices.Contains(capable, role) })
	return err
}
