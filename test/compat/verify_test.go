package compat_test

import (
	"path/filepath"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// verifyRecords runs the migration guide's -verify step beside the running Debezium.
func (m *migration) verifyRecords(t *testing.T) {
	t.Helper()
	connector := filepath.Join(t.TempDir(), "connector.json")
	if err := m.connector.Write(connector); err != nil {
		t.Fatal(err)
	}
	args := []string{"-config", connector, "-config", m.config.PropertiesFile(), "-verify", "true"}
	proctest.Launch(t, procs.Config{Args: args}).MustEnd(t, 0, "OK: all")
	args = append(args, "-table.fields.additional.placement", "type:header:extra")
	proctest.Launch(t, procs.Config{Args: args}).MustEnd(t, 3, "FAILED: 0 missing", `header "extra" (not in Kafka)`)
}
