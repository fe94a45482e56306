package agreement_test

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// The changelog has a step for each of these refusals, which the previous release did not have.
const (
	existingRowsRefusal = "cannot tell whether the existing rows"
	unrecordedRefusal   = "cannot record the position of replication slot"
)

// acceptSlot begins the step for a slot whose events another reader has delivered.
const acceptSlot = "Nothing missing:"

// leaveExistingRows is the operator's answer to the question about existing rows, and the previous release's default.
const leaveExistingRows = "-snapshot.mode=no_data"

// followChangelog takes the steps that the current -check asks for before the relay starts.
func (s *script) followChangelog() {
	output, _ := s.run("", slices.Concat([]string{"outbox-relay"}, s.args, []string{"-check"})...)
	s.chooseSnapshotMode(output)
	if strings.Contains(output, unrecordedRefusal) {
		s.setupAs(cmp.Or(s.admin, "postgres"))
	}
}

// repairRecord executes the SQL that -setup leaves to the operator of a relay that cannot record its slot, and reports whether it has.
func (s *script) repairRecord(output string) bool {
	switch {
	case s.recordRepairs == 0 && strings.Contains(output, unrecordedRefusal):
		s.runPrintedSQL(output)
	case s.recordRepairs == 1 && strings.Contains(output, acceptSlot): // the release has streamed on without updating its record
		step, _ := printed.Read(s.t, output).Choose(acceptSlot)
		s.psql(strings.Join(step.All(printed.Statement), "\n"))
	default:
		return false
	}
	s.recordRepairs++
	return true
}

// chooseSnapshotMode answers a command that has asked about the existing rows, and reports whether one has.
func (w *world) chooseSnapshotMode(output string) bool {
	if !strings.Contains(output, existingRowsRefusal) || slices.Contains(w.args, leaveExistingRows) {
		return false
	}
	w.args = append(slices.Clone(w.args), leaveExistingRows)
	return true
}
