package provision

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/internal/setup/repair"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// Facts is the state of a database.
type Facts struct {
	offline bool // assumed, not read

	server           start.Facts // only the version and the settings
	replicationGroup string      // a managed service's substitute for the attribute REPLICATION
	roles            map[string]role
	schemas          map[string]bool
	held             map[privilege]bool
	optionalHeld     []bool // for each of install.OptionalGrants; nil if the pruner's role does not exist

	tables   map[replication.Name]*table // the outboxes, and the other tables that the configuration names
	outboxes []*table
	similar  []replication.Name // unselected tables that look like an outbox

	publication *publication
	slot        slotState
	shardSlots  bool
	rows        map[uint32]progressRow // by outbox; nil if the current user cannot read them
	slotRow     *progressRow           // for a relay whose tables have no position
}

type role struct {
	login       bool
	replication bool
	bypassRLS   bool
}

type publication struct {
	allTables     bool
	inserts       bool
	viaRoot       bool
	needsIdentity bool // it publishes updates or deletes
	hadSlot       bool // a relay has recorded that in the comment
}

type slotState string

const (
	slotMissing slotState = "missing"
	slotUsable  slotState = "usable"
	slotLost    slotState = "lost"
)

// Inspect reads the state in a fixed number of queries, as any role. It locks no outbox table.
func Inspect(ctx context.Context, conn *pgx.Conn, c *Config) (*Facts, error) {
	f := &Facts{}
	inspection := pgsession.Tx{Isolation: pgx.RepeatableRead, Settings: pgsession.Settings{"lock_timeout": repair.LockTimeout}}
	err := inspection.Run(ctx, conn, func(ctx context.Context) error {
		for _, read := range []func(context.Context, *pgx.Conn, *Config) error{
			f.readServer, f.readRoles, f.readPublication, f.readTables, f.readPrivileges, f.readOptionalGrants, f.readProgress,
		} {
			if err := read(ctx, conn, c); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("inspect the database: %w", err)
	}
	return f, nil
}

func (f *Facts) readServer(ctx context.Context, conn *pgx.Conn, c *Config) error {
	f.server.Version = conn.PgConn().ParameterStatus("server_version")
	var schemas []string
	err := conn.QueryRow(ctx, `SELECT
			(SELECT jsonb_object_agg(name, setting) FROM pg_catalog.pg_settings WHERE name IN ('wal_level', 'effective_wal_level')),
			ARRAY(SELECT nspname::text FROM pg_catalog.pg_namespace),
			coalesce((SELECT CASE wal_status WHEN 'lost' THEN 'lost' ELSE 'usable' END FROM pg_catalog.pg_replication_slots
				WHERE slot_name = $1::text AND database = current_database()), 'missing'),
			EXISTS (SELECT FROM pg_catalog.pg_replication_slots
				WHERE database = current_database() AND slot_name ~ ('^' || $1::text || '_[0-9]+_of_[0-9]+$'))`, c.Script.Name).
		Scan(&f.server.Settings, &schemas, &f.slot, &f.shardSlots)
	f.schemas = make(map[string]bool)
	for _, name := range schemas {
		f.schemas[name] = true
	}
	return err
}

func (f *Facts) readRoles(ctx context.Context, conn *pgx.Conn, c *Config) error {
	err := conn.QueryRow(ctx, `SELECT coalesce(to_regrole('rds_replication')::text, '')`).Scan(&f.replicationGroup)
	if err != nil {
		return err
	}
	f.roles = make(map[string]role)
	var name string
	var r role
	return replication.EachRow(ctx, conn, []any{&name, &r.login, &r.replication, &r.bypassRLS}, func() error {
		f.roles[name] = r
		return nil
	}, `SELECT rolname::text, rolcanlogin,
			rolsuper OR rolreplication OR coalesce(pg_has_role(oid, to_regrole(nullif($2, '')), 'MEMBER'), false), rolsuper OR rolbypassrls
		FROM pg_catalog.pg_roles WHERE rolname = ANY ($1::text[])`, c.roleNames(), f.replicationGroup)
}

func (f *Facts) readOptionalGrants(ctx context.Context, conn *pgx.Conn, c *Config) error {
	if _, exists := f.roles[c.Pruner.Name]; !exists {
		return nil
	}
	var held []string
	for _, grant := range install.OptionalGrants(c.Pruner.Name) {
		held = append(held, grant.HeldSQL)
	}
	return conn.QueryRow(ctx, "SELECT ARRAY["+strings.Join(held, ", ")+"]").Scan(&f.optionalHeld)
}

func (f *Facts) readPublication(ctx context.Context, conn *pgx.Conn, c *Config) error {
	var p publication
	err := conn.QueryRow(ctx, `SELECT puballtables, pubinsert, pubviaroot, pubupdate OR pubdelete,
			coalesce(obj_description(oid, 'pg_publication') LIKE 'outbox-relay: read through slot %', false)
		FROM pg_catalog.pg_publication WHERE pubname = $1`, c.Script.Publication).Scan(&p.allTables, &p.inserts, &p.viaRoot, &p.needsIdentity, &p.hadSlot)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	f.publication = &p
	return err
}
