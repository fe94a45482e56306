package agreement_test

import (
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// correction is a wrong result of some releases. Correcting it is the only excuse for a difference.
type correction struct {
	name  string // what the releases did wrong
	until release.Version
	steps []step
	says  string // the current program, instead
}

var anySetup = []step{firstSetup, setupAsRelay, setupAsPruner, setupAsAdministrator}

// correctedResults lists every exception to the promise that what worked with a release keeps working.
var correctedResults = []correction{
	{
		name:  "a pruner with its own URL ignored the shared sslmode, and did not verify the server",
		until: release.Fifth, steps: []step{pruning}, says: "failed to verify certificate",
	},
	{
		name:  "-setup added the outbox to another relay's publication, which stops that relay",
		until: release.Fourth, steps: []step{firstSetup}, says: "which would also receive this relay's events",
	},
	{
		name:  "-setup gave a second relay the name of the first, although only one of them can run at a time",
		until: release.Fourth, steps: []step{firstSetup}, says: "belongs to the relay of",
	},
	{
		name:  "-setup overlooked a table that was relayed under this name, and whose events are no longer sent",
		until: release.Fourth, steps: anySetup, says: "no longer matches the table options",
	},
	{
		name:  "-setup accepted the name of another database's slot, which the relay would take if that slot were lost",
		until: release.Fourth, steps: anySetup, says: "slot names are unique across all databases",
	},
}

// correctionOf returns the name of the wrong result that a difference corrects, or "".
func correctionOf(version release.Version, found difference) string {
	for _, c := range correctedResults {
		wasWrong := slices.Index(release.All, version) <= slices.Index(release.All, c.until)
		if wasWrong && slices.Contains(c.steps, found.step) && strings.Contains(found.output, c.says) {
			return c.name
		}
	}
	return ""
}
