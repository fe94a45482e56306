package deadletters_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func TestAuditAdvisesOnlyThePrivilegeThatItNeeds(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		const exitConfig = 2
		r := newRig(t, mode)
		r.start()
		r.insert(tooLarge) // an audit needs the progress only for an event that it does not find
		r.awaitStored()
		r.Exec(`CREATE ROLE auditor LOGIN; GRANT SELECT ON outbox TO auditor`)
		audit := []string{"-verify=true", "-database.user=auditor"}
		denied := r.Relay(audit...)
		denied.MustEnd(t, exitConfig)
		if strings.Contains(denied.Stderr(), "UPDATE") {
			t.Fatalf("the advice lets an auditor change the progress:\n%s", denied.Stderr())
		}
		r.Exec(printed.SQL(t, denied.Stderr()))
		r.Relay(audit...).MustEnd(t, 0, "not resent: 1 ")
	})
}
