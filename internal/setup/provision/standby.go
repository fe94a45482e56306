package provision

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// checkStandby rejects a setup after which the relay would have to write its progress on a standby server. That includes a
// first start with slot recovery, which polls. A relay that only streams works there, and needs its role and publication.
func (p *planner) checkStandby() error {
	const problem = "the relay connects to a standby server, where it cannot store its progress"
	switch {
	case !p.Standby:
	case p.AddPosition || (p.tracked && p.first):
		return fmt.Errorf("%s, as polling and slot recovery require; connect it to the primary, or use %s with %s",
			problem, repair.Setting("mode", "replication"), repair.Setting("slot.recover", "false"))
	default:
		p.warn("%s, so it can neither recover a lost slot nor detect a replaced one", problem)
	}
	return nil
}
