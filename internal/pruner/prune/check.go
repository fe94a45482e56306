package prune

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/internal/setup/report"
)

// The names of the checks.
const (
	checkConnection = "postgresql.connection"
	checkTable      = "pruner.table"
	checkProof      = "pruner.proof"
	checkPrivileges = "pruner.privileges"
)

// Check runs the read-only steps of a round, and reports what would stop a pass. It does not wait for the relays.
func Check(ctx context.Context, cfg Config) report.Report {
	cfg.DryRun = true
	var found findings
	conn, err := cfg.Connect(ctx)
	if err != nil {
		found.fail(checkConnection, err)
		return found.Report
	}
	defer pgsession.Close(conn) //nolint:errcheck // nothing depends on it
	found.add(checkConnection, report.OK, fmt.Sprintf("connected to database %q as %q", conn.Config().Database, conn.Config().User))
	r, err := New(cfg).beginRound(ctx, conn)
	if err != nil {
		found.fail(checkTable, err)
		return found.Report
	}
	for _, name := range r.unpruned {
		found.add(checkTable, report.Warning, fmt.Sprintf("the relayed table %s is never pruned; %s", name, unprunedAdvice))
	}
	if len(r.outboxes()) > 0 {
		found.fail(checkPrivileges, r.transact(ctx, r.checkStatePrivileges))
	}
	if err := r.transact(ctx, r.checkWritable); err != nil {
		found.fail(checkPrivileges, err)
		for _, s := range r.passes {
			if s.err != nil { // a pass would stop there first
				s.addFindings(&found)
			}
		}
		return found.Report
	}
	if len(r.outboxes()) > 0 {
		for _, err := range dbstate.RejectedFunctions(ctx, r.conn, dbstate.PassFunctions) {
			found.add(checkProof, report.Warning, err.Error())
		}
	}
	if err = r.collectEvidence(ctx); err == nil {
		err = r.findReaders(ctx)
	}
	if err != nil {
		found.fail(checkProof, err)
		return found.Report
	}
	// Without a mark, no row is known to have expired.
	r.each(ctx, r.outboxes(), func(s *pass, ctx context.Context) error { return s.keepNeededRows(ctx, "false") })
	usesSlot := false
	for _, s := range r.passes {
		s.addFindings(&found)
		usesSlot = usesSlot || s.evidence != nil && len(s.progress) < len(cfg.Slots)
	}
	r.checkDeletes(ctx, &found)
	if usesSlot {
		r.checkOptionalGrants(ctx, &found)
	}
	return found.Report
}

func (s *pass) addFindings(found *findings) {
	switch {
	case errclass.Reason(s.err) == reasonNotStarted:
		found.add(checkProof, report.Warning, s.err.Error())
		return
	case s.err != nil:
		found.fail(checkTable, s.err)
		return
	}
	proof := "the slot"
	switch {
	case s.target.inbox:
		proof = "none, because it is an inbox"
	case len(s.progress) == len(s.cfg.Slots):
		proof = "the progress table"
	case len(s.progress) > 0:
		proof = "the slots and the progress table"
	}
	found.add(checkTable, report.OK, fmt.Sprintf("%s: retention %s (%s); proof of delivery: %s", s.table.Name, s.target.retention, s.target.ageBy, proof))
	if s.target.inbox {
		for _, warning := range s.needs.warnings {
			found.add(checkTable, report.Warning, warning.Error())
		}
		return
	}
	for _, warning := range s.unverifiable() {
		found.add(checkProof, report.Warning, warning)
	}
	for _, slot := range s.ignoredSlots() {
		found.add(checkProof, report.Warning, fmt.Sprintf("slot %s may stream %s too; %s", slot, s.table.Name, otherSlotAdvice()))
	}
	for _, warning := range s.needs.warnings {
		finding := failure(checkProof, warning, daemon.OK)
		finding.Level = report.Warning
		found.append(finding)
	}
}

// checkDeletes covers the DELETE, which a read-only check cannot try. A pass that removes whole partitions may never need it.
func (r *round) checkDeletes(ctx context.Context, found *findings) {
	passes := slices.DeleteFunc(slices.Clone(r.passes), func(s *pass) bool { return s.err != nil })
	var oids []uint32
	for _, s := range passes {
		oids = append(oids, s.table.OID)
	}
	problems, err := query(ctx, &r.session, func(ctx context.Context, conn *pgx.Conn) (map[uint32]error, error) {
		return dbstate.CheckDeletes(ctx, conn, oids)
	})
	found.fail(checkTable, err)
	for _, s := range passes {
		for _, problem := range daemon.Apart(problems[s.table.OID]) {
			finding := failure(checkTable, problem, daemon.Human)
			if s.table.Partitioned && r.cfg.Partitions != Keep {
				finding.Level, finding.Code = report.Warning, 0
			}
			found.append(finding)
		}
	}
}

// checkWritable fails, as a pass would, if the role's transactions are read-only. That may end by itself.
func (s *session) checkWritable(ctx context.Context) error {
	var readOnly bool
	var role, database string
	err := s.conn.QueryRow(ctx, `SELECT current_setting('default_transaction_read_only')::bool, current_user::text, current_database()::text`).
		Scan(&readOnly, &role, &database)
	switch {
	case err != nil:
		return fmt.Errorf("check whether transactions are read-only: %w", err)
	case readOnly:
		return errclass.Transient.Problem("read_only", "%w", repair.SQL(
			repair.ForEveryUser(fmt.Errorf("default_transaction_read_only is on for role %s, so no row can be deleted; "+
				"hosted services set it when the disk is full. Free the disk, or exempt the role", role)),
			repair.AllowWrites(database, role)))
	}
	return nil
}

// checkStatePrivileges covers writing, which a read-only check cannot try.
func (s *session) checkStatePrivileges(ctx context.Context) error {
	var granted bool
	err := s.conn.QueryRow(ctx, `SELECT bool_and(has_table_privilege($1::text, trim(privilege))) FROM unnest(string_to_array($2, ',')) privilege`,
		s.cfg.State.SQL(), install.StatePrivileges).Scan(&granted)
	switch {
	case err != nil:
		return fmt.Errorf("look up the privileges on %s: %w", s.cfg.State, err)
	case !granted:
		return errclass.Configuration.Problem("state", "%w",
			repair.SQL(fmt.Errorf("permission denied to write the pruner's state in %s", s.cfg.State), s.stateGrants()...))
	}
	return nil
}

func (s *session) checkOptionalGrants(ctx context.Context, found *findings) {
	for _, grant := range install.OptionalGrants(s.conn.Config().User) {
		var held bool
		err := s.transact(ctx, func(ctx context.Context) error { return s.conn.QueryRow(ctx, "SELECT "+grant.HeldSQL).Scan(&held) })
		found.fail(checkPrivileges, err)
		if err == nil && !held {
			found.append(report.Finding{
				Check: checkPrivileges, Level: report.Warning, Message: "an optional privilege is missing; it " + grant.Purpose, Repair: grant.SQL + ";",
			})
		}
	}
}

// findings builds a report without duplicates, which tables with a common cause would produce.
type findings struct {
	report.Report
	seen map[string]bool
}

func (f *findings) add(check string, level report.Level, text string) {
	f.append(report.Finding{Check: check, Level: level, Message: text})
}

// fail adds an error, unless it is nil.
func (f *findings) fail(check string, err error) {
	if err != nil {
		f.append(failure(check, err, daemon.Code(err)))
	}
}

// failure ends a repair with a semicolon if it is SQL.
func failure(check string, err error, code int) report.Finding {
	finding := report.Failure(check, err, code)
	if repair.Explain(err).IsSQL {
		finding.Repair += ";"
	}
	return finding
}

func (f *findings) append(finding report.Finding) {
	if f.seen[finding.Message+finding.Repair] {
		return
	}
	if f.seen == nil {
		f.seen = map[string]bool{}
	}
	f.seen[finding.Message+finding.Repair] = true
	f.Checks, f.ExitCode = append(f.Checks, finding), max(f.ExitCode, finding.Code)
}
