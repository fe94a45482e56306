package source

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// newTables finds the outboxes whose first events slot recovery cannot send: they were unpublished for a time, and have no
// progress row. Publishing such a table must not make the relay ready. A table that was already published when the process
// started is left alone, because an operator may have sent its older rows long ago.
type newTables struct {
	lookups *monitorLog     // nil before the first query
	settled map[uint32]bool // nil before the first sample
	problem error
}

// polling notes that the process has polled, when a table without a progress row made it not ready. No table is left alone then.
func (n *newTables) polling() {
	if n.settled == nil {
		n.settled = map[uint32]bool{}
	}
}

// check returns why the new tables need -setup, or nil. It queries only while there are any. After a failure,
// the previous result stands.
func (n *newTables) check(ctx context.Context, s *Settings, tables []start.Table, recovers bool) error {
	first := n.settled == nil
	if first {
		n.settled = map[uint32]bool{}
	}
	var unsettled []start.Table
	for _, t := range tables {
		switch kind := dbstate.Kind(t.Kind); {
		case !t.Chosen || n.settled[t.OID] || kind != dbstate.Ordinary && kind != dbstate.Partitioned:
		case t.Published && (first || !recovers):
			n.settled[t.OID] = true
		case recovers:
			unsettled = append(unsettled, t)
		}
	}
	if len(unsettled) == 0 {
		n.problem = nil
		return nil
	}
	err := s.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return pgsession.Tx{LockTimeout: time.Second}.Run(ctx, conn, func(ctx context.Context) error { return n.examine(ctx, conn, s, unsettled) })
	})
	if n.lookups == nil {
		n.lookups = newMonitorLog(s.Polling.Log, "cannot look up the progress rows of new tables", "the progress rows of new tables can be looked up again")
	}
	n.lookups.observe(err)
	return n.problem
}

func (n *newTables) examine(ctx context.Context, conn *pgx.Conn, s *Settings, tables []start.Table) error {
	rows, err := progress.StoreOf(s.Polling).List(ctx, conn)
	if err != nil {
		return err
	}
	late, err := dbstate.PublishedLate(ctx, conn, s.Replication.Publication)
	if err != nil {
		return err
	}
	found, err := eligibility.Outboxes(ctx, conn, s.recovering(true).Polling)
	if err != nil {
		return err
	}
	var problems []error
	for _, t := range tables {
		tracked := slices.ContainsFunc(rows, func(r progress.Listing) bool { return r.OID == t.OID })
		if tracked || t.Published && !slices.Contains(late, t.OID) {
			n.settled[t.OID] = true
			continue
		}
		problems = append(problems, found.WarnIfReplacing(untrackedProblem(&t, found.ProblemsOf[t.OID])))
	}
	n.problem = errors.Join(problems...)
	return nil
}

// untrackedProblem returns everything that an operator must do for a new table: first the repairs that
// -setup does not make, and then -setup with the options that the table needs.
func untrackedProblem(t *start.Table, defects []error) error {
	setup := &repair.Setup{
		Err: fmt.Errorf("%s has no progress row, so slot recovery cannot send the events that were written while it was unpublished", t),
	}
	var others []error
	for _, defect := range defects {
		switch advice := repair.Explain(defect); {
		case advice.Setup != nil:
			setup.Position, setup.Recover = advice.Setup.Position, advice.Setup.Recover
		case advice.Step == repair.NotBySetup:
			others = append(others, defect)
		}
	}
	return errors.Join(append(others, setup)...)
}
