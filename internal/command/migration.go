package command

import (
	"context"
	"fmt"
	"io"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
	"github.com/outbox-relay/outbox-relay/internal/setup/provision"
)

// printMigration answers -print-ddl=migration and -print-ddl=index. The notes go to stderr, because the SQL goes to a file.
func printMigration(ctx context.Context, s *settings.Settings, asked *options.InfoError, stderr io.Writer) (string, error) {
	if asked.Mistakes != nil && !asked.Mistakes.Missing() {
		return "", asked.Mistakes
	}
	config, err := s.Provision()
	if err != nil {
		return "", daemon.Configuration(err)
	}
	inspected, assumed, assumption := provision.MigrationFor, provision.NewMigration, "is for a database without an outbox"
	if asked.Value == settings.DDLIndex {
		inspected, assumed, assumption = provision.IndexMigrationFor, provision.NewIndexMigration, "is for tables without partitions"
	}
	var migration provision.Migration
	connected := false
	if connection := s.Connection(); namesDatabase(s) {
		migration, err = pgsession.Query(ctx, connection.Dial, inspectTimeout, func(ctx context.Context, conn *pgx.Conn) (provision.Migration, error) {
			connected = true
			return inspected(ctx, conn, config)
		})
		if !connected {
			fmt.Fprintf(stderr, "warning: could not inspect the database, so this migration %s: %v\n", assumption, err)
		}
	} else {
		fmt.Fprintf(stderr, "note: database.url is not set, so this migration %s\n", assumption)
	}
	if !connected {
		migration, err = assumed(config)
	}
	for _, note := range migration.Notes {
		fmt.Fprintln(stderr, "note:", note)
	}
	return migration.SQL, daemon.Configuration(err)
}
