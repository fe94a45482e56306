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
	output := s.checkOutput()
	s.chooseSnapshotMode(output)
	if !strings.Contains(output, unrecordedRefusal) {
		return
	}
	s.setupAs(cmp.Or(s.admin, "postgres"))
	for s.repairRecord(s.checkOutput()) { // the setup may have stopped at another problem
	}
}

// repairForUpgrade follows the changelog, returns to the release's programs, and reports whether it has executed a repair.
func (s *script) repairForUpgrade() bool {
	released := s.bin
	s.useCurrentPrograms()
	s.followChangelog()
	s.bin = released
	s.env[0] = s.path()
	s.printed.WriteString("the release runs again\n")
	return s.recordRepairs > 0
}

func (s *script) checkOutput() string {
	output, _ := s.run("", slices.Concat([]string{"outbox-relay"}, s.args, []string{"-check"})...)
	return output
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
