package verify_test

import (
	"os"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/verify"
)

const groupCaveat = "compared in groups"

// A pod with a read-only root file system has no temporary directory.
func TestLargeAuditFindsFaultsWithoutATemporaryDirectory(t *testing.T) {
	t.Setenv("TMPDIR", os.DevNull)
	const rows = 500_010
	m := newModel(verify.DeclaredOrder)
	m.deliver(m.insert(1))
	m.insert(2)
	m.fill(rows - 4)
	m.insert(3)
	m.deliver(m.insert(1))
	m.deliver(m.rows[0], header(verify.ResentHeader, "true"))
	var warning string
	report := m.run(t, verify.Config{Full: true, Warn: func(text string) { warning = text }})
	want := verify.Counts{Rows: rows, Matching: rows - 3, Missing: 2, Stale: 1, Duplicates: 1}
	if report.Total != want || report.ExitCode != daemon.Human || !strings.Contains(warning, "TMPDIR") {
		t.Errorf("got %+v, exit code %d and the warning %q, want %+v", report.Total, report.ExitCode, warning, want)
	}
	if text := textOf(t, report); strings.Contains(text, groupCaveat) {
		t.Errorf("the rows fit into one group:\n%s", text)
	}
}

func TestAuditInGroupsFindsEveryLossAndStatesItsLimit(t *testing.T) {
	t.Parallel()
	m := newModel(verify.DeclaredOrder)
	for key := range 10 {
		m.fill(9)
		m.insert(key)
	}
	report := m.run(t, verify.Config{Full: true, ChunkRows: 30, TempDir: os.DevNull})
	if text := textOf(t, report); report.Total != (verify.Counts{Rows: 100, Matching: 90, Missing: 10}) || !strings.Contains(text, groupCaveat) {
		t.Error(text)
	}
}
