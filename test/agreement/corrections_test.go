package agreement_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// correction is a wrong result of some releases. Correcting it is the only excuse for a difference.
type correction struct {
	name  string          // what the releases did wrong
	since release.Version // "" for the first release
	until release.Version
	steps []step
	says  string // the current program, instead
	// where limits it to the states on which the release behaved like this. It may be nil.
	where func(released behavior) bool
}

var anySetup = []step{firstSetup, setupAsRelay, setupAsPruner, setupAsAdministrator}

// correctedResults lists every exception to the promise that what worked with a release keeps working.
var correctedResults = []correction{
	{
		name:  "a pruner with its own URL ignored the shared sslmode, and did not verify the server",
		since: release.Fifth, until: release.Fifth, steps: []step{pruning}, says: "failed to verify certificate",
	},
	{
		name:  "if a missing privilege prevented the recovery of a moved slot, the relay sent new events ahead of the skipped ones",
		until: release.Fifth, steps: []step{relaying}, says: "cannot recover the events that the replication slot has skipped",
	},
	{
		name:  "-setup promised to send a joining table from its first row, although a position column or the progress table prevented that",
		until: release.Sixth, steps: anySetup, says: owedRows,
	},
	{
		name:  "if a joining table's position column prevented sending its older rows, the relay skipped them and sent the newer ones",
		until: release.Fourth, steps: append([]step{relaying}, anySetup...), says: "so events would be sent out of order",
		where: behavior.skipsAnEvent,
	},
	{
		name:  "-setup published a table again, although the events written meanwhile could not be recovered",
		until: release.Sixth, steps: anySetup, says: "was unpublished cannot be sent",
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
	{
		name:  "-setup reported success although row-level security hid every row from a pruner that was in use",
		until: release.Fourth, steps: anySetup, says: "the pruner: row-level security on",
		where: func(released behavior) bool { return len(released.logins[pruning]) > 0 && len(released.pruned) == 0 },
	},
}

// correctionOf returns the name of the wrong result that a difference corrects, or "".
func correctionOf(version release.Version, released behavior, found difference) string {
	for _, c := range correctedResults {
		at := slices.Index(release.All, version)
		wasWrong := slices.Index(release.All, c.since) <= at && at <= slices.Index(release.All, c.until)
		applies := c.where == nil || c.where(released)
		if wasWrong && applies && slices.Contains(c.steps, found.step) && strings.Contains(found.output, c.says) {
			return c.name
		}
	}
	return ""
}

// Release 4 verified the server, so a pruner that loses the shared CA certificate must differ from it.
func TestCorrectionsDoNotExcuseALostRootCertificate(t *testing.T) {
	found := difference{step: pruning, output: "tls: failed to verify certificate: x509: certificate signed by unknown authority"}
	if name := correctionOf(release.Fourth, behavior{}, found); name != "" {
		t.Errorf("the difference from release 4 is excused by %q", name)
	}
}
