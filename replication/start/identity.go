package start

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// advisePublishing returns err with the statement that publishes t, preceded by what it takes
// to keep the application's writes working.
func (j *judge) advisePublishing(t *Table, err error, publish string, step repair.SetupStep) error {
	if j.except.excludes(t) {
		err = fmt.Errorf("publication %q excludes %s with EXCEPT; rows inserted while it is excluded never reach the slot", j.cfg.Publication, t)
		publish, step = j.except.includeOutboxesSQL(j.cfg.Publication), repair.NotBySetup
	}
	fixes := []repair.Step{repair.AlterPublication(publish)}
	if !t.Identity && j.Publication.needsIdentity {
		step = repair.NotBySetup
		fixes = []repair.Step{
			repair.Do("The table has no usable replica identity, so the next step publishes only inserts. " +
				"To avoid that, give it a primary key, and omit the first statement"),
			repair.AlterPublication(repair.PublishOnlyInserts(j.cfg.Publication), publish),
		}
	}
	procedure := missedRows(err, repair.OwnPublicationPage, fixes...)
	procedure.Setup = step
	return misconfigured(repair.ReasonPublicationShape, procedure)
}
