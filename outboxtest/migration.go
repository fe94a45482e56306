package outboxtest

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// MigrationSQL returns what outbox-relay -print-ddl=migration prints for the options, which may be nil.
// It creates a new outbox with everything that the relay and the pruner need, in one Exec.
func MigrationSQL(t testing.TB, options map[string]string) string {
	t.Helper()
	parsed, err := settings.ForRouting(options)
	if err != nil {
		t.Fatalf("outboxtest: %v", err)
	}
	sql, err := parsed.Migration()
	if err != nil {
		t.Fatalf("outboxtest: %v", err)
	}
	return sql
}
