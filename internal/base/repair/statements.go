package repair

import "github.com/jackc/pgx/v5"

// In these statements, a table or sequence is passed quoted and with its schema. Other names are passed as they are.

func quote(name string) string { return pgx.Identifier{name}.Sanitize() }

// GrantConnect lets a role log in to a database.
func GrantConnect(database, role string) string {
	return "GRANT CONNECT ON DATABASE " + quote(database) + " TO " + quote(role)
}

// GrantSchema lets a role use the objects of a schema.
func GrantSchema(schema, role string) string {
	return "GRANT USAGE ON SCHEMA " + quote(schema) + " TO " + quote(role)
}

// GrantTable grants privileges such as "SELECT, UPDATE".
func GrantTable(privileges, table, role string) string {
	return "GRANT " + privileges + " ON " + table + " TO " + quote(role)
}

// GrantSequence grants privileges on a sequence.
func GrantSequence(privileges, sequence, role string) string {
	return GrantTable(privileges, "SEQUENCE "+sequence, role)
}

// AllowWrites exempts a role from default_transaction_read_only, which may apply to the administrator too.
func AllowWrites(database, role string) string {
	return "BEGIN READ WRITE; ALTER ROLE " + quote(role) + " IN DATABASE " + quote(database) + " SET default_transaction_read_only = off; COMMIT"
}

// SetLogged makes PostgreSQL write a table's rows to the WAL.
func SetLogged(table string) string { return WithLockTimeout("ALTER TABLE " + table + " SET LOGGED") }

// CreateIndex indexes a column. Writers wait only if the table is partitioned, which PostgreSQL cannot index concurrently.
func CreateIndex(table, column string, partitioned bool) string {
	on := "ON " + table + " (" + quote(column) + ")"
	if partitioned {
		return WithLockTimeout("CREATE INDEX " + on)
	}
	return "CREATE INDEX CONCURRENTLY " + on
}

// PublishOnlyInserts makes a publication publish inserts and nothing else.
func PublishOnlyInserts(publication string) string {
	return "ALTER PUBLICATION " + quote(publication) + " SET (publish = 'insert')"
}

// PublishViaRoot makes a publication send the rows of partitions under the name of the partitioned table.
func PublishViaRoot(publication string) string {
	return "ALTER PUBLICATION " + quote(publication) + " SET (publish_via_partition_root = true)"
}
