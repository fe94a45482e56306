package libraries_test

import (
	"database/sql"
	"fmt"
	"testing"
	"testing/fstest"

	"github.com/golang-migrate/migrate/v4"
	migratepgx "github.com/golang-migrate/migrate/v4/database/pgx/v5"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/pressly/goose/v3"

	"github.com/outbox-relay/outbox-relay/outboxtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// A migrationTool applies those of the scripts that a database has not run yet.
type migrationTool func(t *testing.T, db *sql.DB, scripts ...string)

var migrationTools = map[string]migrationTool{"goose": migrateWithGoose, "golang-migrate": migrateWithGolangMigrate}

func migrationFiles(suffix, header string, scripts []string) fstest.MapFS {
	files := fstest.MapFS{}
	for i, script := range scripts {
		files[fmt.Sprint(i+1, "_outbox", suffix)] = &fstest.MapFile{Data: []byte(header + script)}
	}
	return files
}

func migrateWithGoose(t *testing.T, db *sql.DB, scripts ...string) {
	t.Helper()
	provider, err := goose.NewProvider(goose.DialectPostgres, db, migrationFiles(".sql", "-- +goose Up\n", scripts))
	must(t, err)
	_, err = provider.Up(t.Context())
	must(t, err)
}

func migrateWithGolangMigrate(t *testing.T, db *sql.DB, scripts ...string) {
	t.Helper()
	files, err := iofs.New(migrationFiles(".up.sql", "", scripts), ".")
	must(t, err)
	driver, err := migratepgx.WithInstance(db, &migratepgx.Config{})
	must(t, err)
	t.Cleanup(func() { must(t, driver.Close()) })
	migrator, err := migrate.NewWithInstance("iofs", files, "pgx", driver)
	must(t, err)
	must(t, migrator.Up())
}

func TestMigrationTools(t *testing.T) {
	t.Parallel()
	for name, apply := range migrationTools {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			database := pgtest.NewDB(t)
			database.Exec(t, "CREATE ROLE "+database.Name)
			db, err := sql.Open("pgx", database.DSN)
			must(t, err)
			t.Cleanup(func() { must(t, db.Close()) })
			apply(t, db, outboxtest.MigrationSQL(t, map[string]string{"database.user": database.Name}))

			var published, tracked, granted bool
			must(t, db.QueryRowContext(t.Context(), `SELECT
				EXISTS (SELECT FROM pg_publication_tables WHERE pubname = 'outbox_relay' AND tablename = 'outbox'),
				EXISTS (SELECT FROM outbox_relay WHERE outbox = 'outbox'::regclass AND start_position = 0 AND state -> 'recover' = 'true'),
				has_table_privilege($1::text, 'outbox_pruner', 'UPDATE')
					AND has_sequence_privilege($1::text, pg_get_serial_sequence('outbox', 'position'), 'SELECT')`, database.Name).
				Scan(&published, &tracked, &granted))
			if !published || !tracked || !granted {
				t.Errorf("published: %t, tracked with recovery: %t, granted: %t", published, tracked, granted)
			}
		})
	}
}
