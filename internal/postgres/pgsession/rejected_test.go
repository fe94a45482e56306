package pgsession_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestInterruptedStatementIsNotRejected(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE locked ()`)
	if _, err := db.Connect(t).Exec(t.Context(), `BEGIN; LOCK locked`); err != nil {
		t.Fatal(err)
	}
	for sql, want := range map[string]bool{
		`SELECT no_such_function()`: true,
		`DO $$ BEGIN RAISE USING ERRCODE = 'configuration_limit_exceeded'; END $$`: true,
		`DO $$ BEGIN RAISE USING ERRCODE = 'deadlock_detected'; END $$`:            false,
		`SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(60)`:                 false,
		`SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)`:              false,
		`SET statement_timeout = 50; SELECT FROM locked`:                           false,
		`SET lock_timeout = 50; SELECT FROM locked`:                                false,
	} {
		_, err := db.Connect(t).Exec(t.Context(), sql)
		if got := pgsession.IsRejected(err); got != want || !pgsession.IsQueryError(err) {
			t.Errorf("%s: IsRejected is %t for %v", sql, got, err)
		}
	}
}
