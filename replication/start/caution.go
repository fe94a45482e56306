package start

import (
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/replication"
)

// caution notes a risk that only the operator can judge. It does so until the process has had a slot, so -check prints it and
// the first session logs it.
func (j *judge) caution(about, format string, args ...any) {
	if !j.memory.HadSlot {
		j.note(about, false, replication.Configuration.Problem(repair.ReasonRisk, format, args...))
	}
}

// reportCautions passes a decision's cautions to a Reporter that has a method for them.
func (s *Session) reportCautions(d Decision) {
	report, wanted := s.report.(interface{ Caution(error) })
	for _, p := range d.Problems {
		if wanted && replication.Reason(p.Err) == repair.ReasonRisk {
			report.Caution(p.Err)
		}
	}
}
