package statuspage

import "github.com/outbox-relay/outbox-relay/internal/base/repair"

// The page has no repairs of its own. An error's text has the same repair as in the log, -check prints the others,
// and the manual has the procedures.

// section is a place in the manual.
type section string

const (
	runbookNotRunning      section = "docs/runbook.md#if-the-relay-is-not-running"
	runbookNotReady        section = "docs/runbook.md#outboxrelaynotready"
	runbookPublishing      section = "docs/runbook.md#outboxrelaypublishfailing"
	runbookLongTransaction section = "docs/runbook.md#ending-a-long-transaction"
	runbookLate            section = "docs/runbook.md#outboxrelaylate"
	runbookBulkJobs        section = "docs/runbook.md#bulk-jobs"
	runbookReconnecting    section = "docs/runbook.md#outboxrelayreconnecting"
	runbookSlotInDanger    section = "docs/runbook.md#outboxrelayslotindanger"
	runbookSlotLost        section = "docs/runbook.md#outboxrelayslotlost"
	runbookSlotRecovered   section = "docs/runbook.md#outboxrelayslotrecovered"
	runbookDegraded        section = "docs/runbook.md#outboxrelaydegraded"
	runbookUnrecoverable   section = "docs/runbook.md#outboxrelayslotunrecoverable"
	runbookModeSwitch      section = "docs/runbook.md#outboxrelaymodeswitchpending"
	runbookUnobserved      section = "docs/runbook.md#outboxrelayslotunobserved"
	existingRows           section = "docs/setup.md#existing-rows"
	synchronousStandbys    section = "docs/postgresql.md#synchronous-standbys"
	resendingDeadLetters   section = "docs/incidents.md#resending-dead-letters"
)

func (s section) see() string { return "See " + string(s) + "." }

// runCheck advises the command that tests every connection. An embedding application does not have it.
func runCheck() string {
	return repair.Either("Run "+repair.Option("check")+" with this relay's options, on its host.", "")
}
