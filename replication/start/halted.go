package start

import (
	"maps"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// A relay halts a table when it refuses a recovery because positions were reused. Once the sequence has been raised, the
// halt is the only record of the unsent rows. A stream without slot recovery would remove it, so a snapshot must come first.

func (j *judge) halted() bool { return len(j.record.Halted) > 0 && !j.cfg.Recover }

func (j *judge) unsentAfterReuse() error {
	cause := errclass.Human.Problem(repair.ReasonSlotLost, "a recovery of replication slot %q was refused because positions were reused, "+
		"so events may be missing in Kafka, and slot recovery is now off", j.cfg.Slot)
	procedure := j.sendAgain(cause)
	procedure.Alternatives = []repair.Step{
		repair.Do("With slot recovery: instead of these steps, start the relay with its former options, and follow its message"),
	}
	return procedure.Problem()
}

// unlistedHalt refuses a halted table that the snapshot would leave out.
func (j *judge) unlistedHalt() error {
	if !j.halted() {
		return nil
	}
	for _, oid := range slices.Sorted(maps.Keys(j.record.Halted)) {
		if slices.ContainsFunc(j.Tables, func(t Table) bool { return t.OID == oid && t.Chosen }) {
			continue
		}
		table := j.record.Halted[oid]
		procedure := repair.Procedure{
			Cause: errclass.Human.Problem(repair.ReasonSlotLost, "a recovery of table %s was refused because positions were reused, "+
				"so its events may be missing in Kafka, and the options now leave that table out", table),
			Steps: []repair.Step{
				repair.Do("Add " + table + " to " + repair.Option("table.include.list") + " until its events are delivered"),
				repair.Do("Start the relay, and follow its new message"),
			},
			Link: "docs/recovery-errors.md#a-sequence-that-was-set-back",
		}
		return procedure.Problem()
	}
	return nil
}
