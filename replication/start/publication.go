package start

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

const (
	commentNoSlot = dbstate.CommentNoSlot
	commentSlot   = dbstate.CommentSlot
)

// Publication is a row of pg_publication.
type Publication struct {
	Inserts bool
	ViaRoot bool
	Owned   bool // by the relay's role
	Comment string
	Age     int64 // in transactions, since it was made or altered; a table or comment does not count

	updates       bool
	needsIdentity bool // it publishes updates or deletes
}

func (f *Facts) readPublication(ctx context.Context, conn *pgx.Conn, cfg *Config) error {
	p, err := dbstate.ReadPublication(ctx, conn, cfg.Publication)
	if p != nil {
		f.scope = p
		f.Publication = &Publication{
			Inserts: p.Inserts, ViaRoot: p.ViaRoot, Owned: p.Owned, Comment: p.Comment, Age: p.Age, needsIdentity: p.NeedsIdentity,
			updates: p.Updates,
		}
	}
	return err
}

func (j *judge) publication() {
	p, name := j.Publication, j.cfg.Publication
	switch {
	case p == nil:
		j.note("publication", true, j.mayPublish())
		j.defaultPublication()
		if j.memory.HadSlot {
			j.note("publication", false, errclass.Configuration.Problem("no_publication", "publication %q no longer exists", name))
		}
	case !p.Inserts: // rows of before may wait in the slot
		j.note("publication", !j.memory.HadSlot, NoInserts(name))
	}
	j.note("publication", true, j.missingUpdates())
}

// mayPublish tells beforehand what making the publication would fail with.
func (j *judge) mayPublish() error {
	create := PublicationSQL(j.cfg, j.Facts)
	missing := fmt.Sprintf("publication %q does not exist", j.cfg.Publication)
	owned := true
	for i := range j.Tables {
		owned = owned && (j.Tables[i].Owned || !j.Tables[i].Chosen)
	}
	problem := func(reason, why string) error {
		if j.Slot == nil {
			return configuredOrSetup(repair.Publishes, reason, errors.New(missing+why), create)
		}
		procedure := slotWithoutPublication(errors.New(missing+why), create)
		procedure.Setup = repair.Publishes
		return misconfigured(reason, procedure)
	}
	switch {
	case j.cfg.Autocreate == Disabled:
		return problem("no_publication", " and "+repair.Option("publication.autocreate.mode")+" is disabled")
	case j.Standby:
		return problem("no_publication", " and must be created on the primary")
	case j.Role.Super:
		return nil
	case j.cfg.Autocreate == AllTables:
		return problem(repair.ReasonPrivilege, ", and this role has no permission to create it: FOR ALL TABLES requires a superuser")
	case !j.Role.Create || !owned && j.cfg.Autocreate != NoTables:
		return problem(repair.ReasonPrivilege, ", and this role has no permission to create it: that requires CREATE on the database and ownership of the table")
	}
	return nil
}

// PublicationSQL makes the publication for the tables that are there. It publishes inserts
// only, unless updates are asked for: cleaning the table up then costs nothing on the wire.
// But never updates of a table without replica identity: PostgreSQL would refuse the
// application's.
func PublicationSQL(cfg *Config, f *Facts) string {
	var names []string
	viaRoot, updates := "", ""
	if createsWithUpdates(cfg, f) {
		updates = ", update"
	}
	for i := range f.Tables {
		t := &f.Tables[i]
		if !t.Chosen || !t.logged() {
			continue
		}
		names = append(names, t.quoted())
		if t.Kind == "p" {
			viaRoot = ", publish_via_partition_root = true"
		}
	}
	scope := " FOR TABLE " + strings.Join(names, ", ")
	switch {
	case cfg.Autocreate == AllTables:
		scope = " FOR ALL TABLES"
	case cfg.Autocreate == NoTables || len(names) == 0:
		scope = ""
	}
	return fmt.Sprintf("CREATE PUBLICATION %s%s WITH (publish = 'insert%s'%s)", pgsession.Quote(cfg.Publication), scope, updates, viaRoot)
}

func commentSQL(publication, text string) string {
	return fmt.Sprintf("COMMENT ON PUBLICATION %s IS %s", pgsession.Quote(publication), pgsession.Literal(text))
}

// NoInserts refuses a publication that publishes no new row.
func NoInserts(publication string) error {
	return unpublishedRows(fmt.Errorf("publication %q does not publish inserts, so rows inserted meanwhile are not sent", publication),
		repair.PublishOnlyInserts(publication))
}

// republish are the statements that take a table's row filter and column list away, and
// leave the publication's other tables alone.
func (j *judge) republish(t *Table) []string {
	alter := "ALTER PUBLICATION " + pgsession.Quote(j.cfg.Publication)
	return []string{"BEGIN", alter + " DROP TABLE " + t.quoted(), alter + " ADD TABLE " + t.quoted(), "COMMIT"}
}

// configured is a problem of the configuration that some SQL mends.
func configured(reason string, err error, sql ...string) error {
	return configuredOrSetup(repair.NotBySetup, reason, err, sql...)
}

// configuredOrSetup is configured for SQL that a step of -setup executes too.
func configuredOrSetup(step repair.SetupStep, reason string, err error, sql ...string) error {
	return &errclass.Problem{Class: errclass.Configuration, Reason: reason, Err: repair.SQLOrSetup(step, err, sql...)}
}
