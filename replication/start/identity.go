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
	if t.Identity || !j.Publication.needsIdentity {
		return configuredOrSetup(step, repair.ReasonPublicationShape, repair.ForEveryReader(err), publish)
	}
	err = fmt.Errorf("%w. The table has no usable replica identity, so give it a primary key, or else the publication must publish only inserts", err)
	return configured(repair.ReasonPublicationShape, repair.ForEveryReader(err), repair.PublishOnlyInserts(j.cfg.Publication), publish)
}
