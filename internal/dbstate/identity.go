package dbstate

// HasIdentitySQL tells whether updates of table c (a row of pg_class) can be published.
// If they are published anyway, PostgreSQL rejects the application's UPDATE statements.
//
// A publication includes partitions and inheritance children, so each needs an identity.
// Future partitions inherit only a primary key. A deferrable key does not count, nor, from
// version 18 on, an identity with a generated column, which the relay does not publish.
const HasIdentitySQL = `(WITH RECURSIVE family (oid) AS (
		SELECT c.oid UNION SELECT h.inhrelid FROM pg_catalog.pg_inherits h JOIN family ON h.inhparent = family.oid)
	SELECT bool_and((m.relreplident = 'f' AND m.relkind = 'r' OR i.indrelid IS NOT NULL)
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute a
			WHERE a.attrelid = m.oid AND a.attgenerated <> '' AND NOT a.attisdropped
				AND (m.relreplident = 'f' OR a.attnum = ANY (i.indkey))
				AND current_setting('server_version_num')::int / 10000 >= 18))
	FROM family JOIN pg_catalog.pg_class m USING (oid)
		LEFT JOIN pg_catalog.pg_index i ON i.indrelid = m.oid AND i.indimmediate AND i.indisvalid
			AND CASE m.relreplident WHEN 'd' THEN i.indisprimary WHEN 'i' THEN i.indisreplident AND m.relkind = 'r' END)`
