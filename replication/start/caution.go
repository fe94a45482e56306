package start

import (
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// caution notes a risk that only the operator can judge. It does so until the process has had a slot, so -check prints it and
// the first session logs it.
func (j *judge) caution(about, format string, args ...any) {
	if !j.memory.HadSlot {
		j.note(about, false, errclass.Configuration.Problem(repair.ReasonRisk, format, args...))
	}
}

func (s *Session) reportCautions(d Decision) {
	for _, p := range d.Problems {
		if errclass.Reason(p.Err) == repair.ReasonRisk {
			s.report.Caution(p.Err)
		}
	}
}
