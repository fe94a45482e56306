package pgsession_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// pgx has no type for a failed SCRAM exchange, so LogIn reads its text. This test fails if a new version of pgx changes that text.
func TestLogInRecognizesPgxsTextForSCRAM(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{Password: "secret"}))
	db.Exec(t, `CREATE ROLE relay LOGIN PASSWORD 'm²'`)
	// The first password passes SCRAM, and its login fails only for the database.
	for password, want := range map[string]int{"m²": 1, "m³": 2} {
		config, err := pgconn.ParseConfig(db.DSN)
		if err != nil {
			t.Fatal(err)
		}
		config.User, config.Password, config.Database = "relay", password, "missing"
		attempts := 0
		err = pgsession.LogIn(config, func() error {
			attempts++
			_, err := pgconn.ConnectConfig(t.Context(), config)
			return err
		})
		if err == nil || attempts != want {
			t.Errorf("password %s: %d attempts, want %d; error: %v", password, attempts, want, err)
		}
	}
}
