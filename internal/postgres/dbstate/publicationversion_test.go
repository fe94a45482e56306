package dbstate_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestOnlyAChangeToTheNamedPublicationCounts(t *testing.T) {
	t.Parallel()
	const schemasSince = 15
	db := pgtest.CreateDB(t, pgtest.SharedSince(t, schemasSince))
	conn := db.Connect(t)
	db.Exec(t, `CREATE TABLE outbox (); CREATE SCHEMA billing; CREATE TABLE billing.audit ()`)
	var table uint32
	if err := conn.QueryRow(t.Context(), `SELECT 'outbox'::regclass::oid`).Scan(&table); err != nil {
		t.Fatal(err)
	}
	const schemaGapSQL = `ALTER PUBLICATION own DROP TABLES IN SCHEMA public; ALTER PUBLICATION own ADD TABLES IN SCHEMA public`
	for scope, change := range map[string]string{
		`TABLE outbox`:                `ALTER PUBLICATION own DROP TABLE outbox; ALTER PUBLICATION own ADD TABLE outbox`,
		`TABLE outbox, billing.audit`: `ALTER PUBLICATION own DROP TABLE outbox`,
		`ALL TABLES`:                  `ALTER PUBLICATION own SET (publish = 'update')`,
		`TABLES IN SCHEMA public`:     schemaGapSQL,

		`TABLES IN SCHEMA public, TABLE billing.audit`: schemaGapSQL,
	} {
		db.Exec(t, `DROP PUBLICATION IF EXISTS own, other; CREATE PUBLICATION own FOR `+scope)
		versions, err := dbstate.PublicationVersions(t.Context(), conn, []uint32{table})
		if err != nil {
			t.Fatal(err)
		}
		requireAfter := func(sql string, want bool) {
			db.Exec(t, sql)
			unchanged, err := dbstate.PublicationUnchanged(t.Context(), conn, "own", table, versions[table])
			if err != nil || unchanged != want {
				t.Errorf("the publication for %s is unchanged after %s: %t, want %t; error: %v", scope, sql, unchanged, want, err)
			}
		}
		requireAfter(`CREATE PUBLICATION other FOR ALL TABLES`, true)
		requireAfter(change, false)
	}
}
