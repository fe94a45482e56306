package compat_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// verifyRecords runs the migration guide's -verify step beside the running Debezium.
func (m *migration) verifyRecords(t *testing.T) {
	t.Helper()
	dir := m.configDir(t)
	args := append(strings.Fields(takeoverArguments), "-verify", "true")
	proctest.Launch(t, procs.Config{Args: args, Dir: dir}).MustEnd(t, 0, "OK: all")
	args = append(args, "-table.fields.additional.placement", "type:header:extra")
	proctest.Launch(t, procs.Config{Args: args, Dir: dir}).MustEnd(t, 3, "FAILED: 0 missing", `header "extra" (not in Kafka)`)
}
