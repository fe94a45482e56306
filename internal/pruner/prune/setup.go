package prune

import (
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
)

const roleSQL = `BEGIN
    IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = %[1]s) THEN
        CREATE ROLE %[2]s LOGIN PASSWORD NULL; -- replace NULL with a password in single quotes
    END IF;
END`

const matchingGrantsSQL = `DECLARE
    outbox record;
BEGIN
    FOR outbox IN SELECT nspname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE relkind IN ('r', 'p') AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = %[1]s)
            AND %[2]s
    LOOP
        EXECUTE format('GRANT USAGE ON SCHEMA %%1$I TO %%3$I; GRANT ` + install.TablePrivileges + ` ON %%1$I.%%2$I TO %%3$I', outbox.nspname, outbox.relname, %[3]s);
    END LOOP;
END`

const progressGrantsSQL = `DECLARE
    source text;
BEGIN
    IF to_regclass(%[1]s) IS NOT NULL THEN
        GRANT USAGE ON SCHEMA %[2]s TO %[3]s;
        GRANT ` + install.ProgressPrivileges + ` ON %[4]s TO %[3]s;
        FOR source IN %[5]s
        LOOP
            CONTINUE WHEN source IS NULL;
            EXECUTE format('GRANT ` + install.SequencePrivileges + ` ON SEQUENCE %%s TO %%I', source, %[6]s);
        END LOOP;
    END IF;
END`

const optionalGrantSQL = `BEGIN
    IF NOT %[1]s THEN
        %[2]s;
    END IF;
EXCEPTION WHEN insufficient_privilege THEN
    RAISE WARNING 'skipped an optional grant: %%', SQLERRM;
END`

// SetupSQL returns an idempotent script that creates the pruner's role, its privileges and its state table.
func (c *Config) SetupSQL(role string) string {
	sql := "-- Run as a superuser, or as the administrator of a managed service. It is safe to run again.\n" +
		block("role", fmt.Sprintf(roleSQL, pgsession.Literal(role), pgsession.Quote(role)))
	if named := c.namedTargets(); len(named) > 0 {
		sql += "\n-- The tables to prune.\n"
		for _, t := range named {
			sql += install.GrantSQL(install.TablePrivileges, t.name, role) + ";\n"
		}
	}
	if len(c.Matching.Patterns) > 0 {
		sql += "\n-- The tables that match a pattern today. Run this again after you add one.\n" +
			block("tables", fmt.Sprintf(matchingGrantsSQL, pgsession.Literal(c.Matching.Payload), c.Matching.conditionSQL(), pgsession.Literal(role)))
	}
	if !c.HasOutbox() { // an inbox needs no proof of delivery
		return sql
	}
	sql += "\n-- The pruner's state.\n" + repair.SubscriberComment + install.CreateStateSQL(c.State) + ";\n" + install.GrantSQL(install.StatePrivileges, c.State, role) + ";\n"
	store := progress.Store{Table: c.Progress.Table, Position: c.Progress.Column}
	if store.Table != (dbstate.Name{}) {
		sql += "\n-- The relay's progress, if -mode polling or -slot.recover is set up.\n"
		sql += block("grant", fmt.Sprintf(progressGrantsSQL, pgsession.Literal(store.Table.SQL()), pgsession.Quote(store.Table.Schema), pgsession.Quote(role),
			store.Table.SQL(), store.SequencesSQL(), pgsession.Literal(role)))
	}
	for _, grant := range install.OptionalGrants(role) {
		sql += "\n-- Optional: " + grant.Purpose + ".\n" + block("optional", fmt.Sprintf(optionalGrantSQL, grant.HeldSQL, grant.SQL))
	}
	return sql
}

func block(tag, body string) string { return repair.DoBlock(tag, "\n"+body+"\n") + ";\n" }

// conditionSQL selects the matching tables with PostgreSQL's regular expressions, which agree with Java's in the common syntax.
func (m *Matching) conditionSQL() string {
	const table, schema = "nspname || '.' || relname", "nspname"
	var conditions []string
	add := func(subject, operator string, expressions []string) {
		if len(expressions) > 0 {
			conditions = append(conditions, subject+" "+operator+" "+pgsession.Literal("^("+strings.Join(expressions, "|")+")$"))
		}
	}
	var patterns []string
	for _, p := range m.Patterns {
		patterns = append(patterns, SplitList(p.String())...)
	}
	add(table, "~*", patterns)
	add(table, "!~*", SplitList(m.Limits.ExcludeTables.String()))
	add(schema, "~*", SplitList(m.Limits.IncludeSchemas.String()))
	add(schema, "!~*", SplitList(m.Limits.ExcludeSchemas.String()))
	return strings.Join(conditions, " AND ")
}
