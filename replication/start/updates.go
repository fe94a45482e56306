package start

import (
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// createsWithUpdates reports whether a publication that the relay creates includes updates. It never does for a table
// without a replica identity, whose updates PostgreSQL would then reject, nor for tables that the relay does not know.
func createsWithUpdates(cfg *Config, f *Facts) bool {
	outboxes := f.outboxes()
	listsTables := cfg.Autocreate != AllTables && cfg.Autocreate != NoTables && len(outboxes) > 0
	return cfg.PublishUpdates && listsTables && !slices.ContainsFunc(outboxes, lacksIdentity)
}

func lacksIdentity(t Table) bool { return !t.Identity }

// missingUpdates returns an error if the relay must stop at an UPDATE, but would never see one.
func (j *judge) missingUpdates() error {
	p, name := j.Publication, j.cfg.Publication
	if !j.cfg.NeedsUpdates || len(j.outboxes()) == 0 || (p != nil && (p.updates || j.cfg.UpdatesAsPublished)) || (p == nil && createsWithUpdates(j.cfg, j.Facts)) {
		return nil
	}
	procedure := &repair.Procedure{
		Cause: fmt.Errorf("%s cannot stop the relay at an UPDATE, because publication %q does not publish updates",
			repair.Setting("table.op.invalid.behavior", "fatal"), name),
		Details:      []string{"Once it does, PostgreSQL rejects every UPDATE of a published table that has no replica identity, such as a primary key"},
		Alternatives: []repair.Step{repair.Do("To ignore updates instead, restart with", repair.With("table.op.invalid.behavior", "warn").String())},
		Link:         repair.OwnPublicationPage,
	}
	switch {
	case slices.ContainsFunc(j.outboxes(), lacksIdentity):
		procedure.Steps = []repair.Step{repair.Do("Give each outbox table a replica identity, and restart")}
	case p == nil || j.scope.AllTables:
		procedure.Steps = []repair.Step{repair.Do("Create a publication of only the outbox tables, with publish = 'insert, update', and restart")}
	default:
		procedure.Steps = []repair.Step{repair.AlterPublication("ALTER PUBLICATION " + pgsession.Quote(name) + " SET (publish = 'insert, update')")}
	}
	return misconfigured(repair.ReasonPublicationShape, procedure)
}
