package provision

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/replication"
)

// Reporter is told what Run does.
type Reporter interface {
	Changed(change Change)
	Warning(text string)
	Note(text string)
}

const (
	// maxFailures stops a run in which every table would wait for the same lock.
	maxFailures = 5
)

// maxRounds bounds the plans of one run. A new role or table can turn out to need more, such as CONNECT or a policy.
const maxRounds = 4

// Result is what a run did.
type Result struct {
	Changed       bool
	CreatedOutbox bool
	// PrunerIsForeign means that the outbox is pruned by a role that the options do not name.
	PrunerIsForeign bool
	// PrunerHasRun means that a pruner has recorded a pass over one of the outboxes.
	PrunerHasRun bool
	// OwesRows means that an outbox has rows which only polling can send.
	OwesRows bool
	// MissingInboxes lists the tables of inbox.table that the application has yet to create.
	MissingInboxes []dbstate.Name
	// Locked lists the tables that a query would have to wait for.
	Locked []string
}

// ErrLogin marks the error of a run that could not connect.
var ErrLogin = errors.New("the setup cannot log in")

// Run makes the database match the configuration. It does all that it can, and returns what is left as errors.
func Run(ctx context.Context, c *Config, admin replication.Config, report Reporter) (Result, error) {
	r := &runner{config: c, admin: admin, report: report, outcomes: map[Change]outcome{}, told: map[string]bool{}}
	err := r.run(ctx)
	return r.result, errors.Join(append(r.errs, err)...)
}

type runner struct {
	config *Config
	admin  replication.Config
	report Reporter
	conn   *pgx.Conn

	result   Result
	outcomes map[Change]outcome
	told     map[string]bool // warnings and notes
	errs     []error         // that did not stop the run
}

// outcome is what became of a change in an earlier round.
type outcome int

const (
	untried outcome = iota
	applied
	denied
)

func (r *runner) run(ctx context.Context) (err error) {
	if r.conn, err = r.dial(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrLogin, err)
	}
	defer pgsession.Close(r.conn) //nolint:errcheck // every step has committed or failed
	plan, err := r.plan(ctx)
	if err != nil {
		return err
	}
	if len(plan.Steps) > 0 {
		turn, err := r.awaitTurn(ctx)
		if err != nil {
			return err
		}
		defer turn.release()
		ctx = turn.held
		if plan, err = r.plan(ctx); err != nil {
			return err
		}
	}
	notes := plan.Notes
	for range maxRounds {
		r.tell(r.report.Warning, plan.Warnings)
		steps := r.untried(plan.Steps)
		if len(steps) == 0 || !r.apply(ctx, steps) {
			break
		}
		if plan, err = r.plan(ctx); err != nil {
			return err
		}
		notes = append(notes, plan.Notes...)
	}
	r.tell(r.report.Note, notes)
	r.result.PrunerIsForeign, r.result.Locked = plan.PrunerIsForeign, plan.Locked
	r.result.PrunerHasRun, r.result.MissingInboxes = plan.PrunerHasRun, plan.MissingInboxes
	r.result.OwesRows = plan.OwesRows
	if len(r.errs) == 0 {
		err = r.checkComplete(plan)
	}
	r.errs = append(r.errs, plan.Problems...)
	return err
}

func (r *runner) tell(report func(string), texts []string) {
	for _, text := range texts {
		if !r.told[text] {
			r.told[text] = true
			report(text)
		}
	}
}

// untried drops the steps that an earlier round has tried in full.
func (r *runner) untried(steps []*Step) []*Step {
	return slices.DeleteFunc(slices.Clone(steps), func(step *Step) bool {
		return len(step.Changes) > 0 && !slices.ContainsFunc(step.Changes, func(c Change) bool { return r.outcomes[c] == untried })
	})
}

// checkComplete finds the grants that had no effect, for which PostgreSQL only warns.
func (r *runner) checkComplete(plan *Plan) error {
	for _, step := range plan.Steps {
		for _, change := range step.Changes {
			if change.Kind != Grant || r.outcomes[change] != applied {
				continue
			}
			err := errclass.Configuration.Problem(repair.ReasonPrivilege, "role %s was not allowed to %s; %s", r.conn.Config().User, change.Text, adminAdvice())
			switch {
			case change.isRequired():
				return err
			case step.ifDenied != nil:
				r.report.Warning(step.ifDenied.Error())
			default:
				r.report.Warning(change.without + ": " + err.Error())
			}
		}
	}
	return nil
}

// dial passes on the warnings that the statements raise.
func (r *runner) dial(ctx context.Context) (*pgx.Conn, error) {
	admin := r.admin
	admin.Connect = func() (*pgx.ConnConfig, error) {
		config, err := r.admin.Connect()
		if err == nil {
			config.OnNotice = r.notice
		}
		return config, err
	}
	return admin.Dial(ctx)
}

func (r *runner) notice(_ *pgconn.PgConn, notice *pgconn.Notice) {
	switch notice.Code {
	case ddl.UnsentRowsCode:
		r.report.Warning(notice.Message + ". " + notice.Hint)
	case ddl.GrantCode:
		r.report.Note(notice.Message)
	}
}

// inspect first gives the relay the unused rows of a migration, as its start would.
func (r *runner) inspect(ctx context.Context) (*Facts, error) {
	facts, err := Inspect(ctx, r.conn, r.config)
	if err != nil || facts.unusedRows == "" {
		return facts, err
	}
	taken, err := progress.StoreOf(r.config.progressConfig()).TakeOver(ctx, r.conn, facts.unusedRows)
	if err != nil {
		return nil, err
	}
	if taken {
		r.result.Changed = true
		r.report.Changed(Change{Kind: Track, Text: "take over the progress rows that a migration has written for slot.name " + facts.unusedRows})
	}
	return Inspect(ctx, r.conn, r.config)
}

func (r *runner) plan(ctx context.Context) (*Plan, error) {
	facts, err := r.inspect(ctx)
	if err != nil {
		return nil, explain(err)
	}
	for _, t := range facts.outboxes {
		t.justCreated = r.outcomes[outboxCreation(t)] == applied
	}
	if facts.rows != nil {
		return NewPlan(r.config, facts)
	}
	role := r.conn.Config().User
	err = errclass.Configuration.Problem(repair.ReasonPrivilege, "role %s cannot read all rows of %s; %s", role, r.config.Script.Progress, adminAdvice())
	// No change can be planned without those rows. But a deployment may repeat the setup as a program's own role, and
	// a stream works without its progress. So the verdict that follows the plan decides whether that is a failure.
	ownRole := role == r.config.Relay.Name || role == r.config.Pruner.Name
	lacksOutbox := slices.ContainsFunc(r.config.plainNames(), func(name dbstate.Name) bool { return !facts.hasTable(name) })
	if ownRole && facts.rowsHidden && !lacksOutbox && !facts.hasJoiningTable(r.config.Script.Name) {
		return &Plan{Warnings: []string{"the setup can only check the database: " + err.Error()}, Locked: facts.locked, PrunerHasRun: facts.prunerHasRun}, nil
	}
	return nil, err
}

// apply reports whether the steps ran without an unexpected failure.
func (r *runner) apply(ctx context.Context, steps []*Step) bool {
	failures, done := 0, make(map[*Step]bool)
	for _, step := range steps {
		if failures > 0 && !step.ofTable || failures == maxFailures {
			return false
		}
		if step.after != nil && !done[step.after] {
			continue
		}
		blockers, err := r.executeWatched(ctx, step)
		done[step] = err == nil
		r.record(step, err)
		switch isDenied := step.ifDenied != nil && hasCode(err, insufficientPrivilege); {
		case err == nil:
		case isDenied && step.isOptional():
			r.report.Warning(step.ifDenied.Error())
		case isDenied:
			r.errs = append(r.errs, step.ifDenied)
		case step.isOptional() && !r.conn.IsClosed():
			r.report.Warning(fmt.Sprintf("%s: cannot %s: %v", step.Changes[0].without, step.purpose(), blockers.Explain(explain(err))))
		default:
			r.errs = append(r.errs, fmt.Errorf("cannot %s: %w", step.purpose(), blockers.Explain(explain(err))))
			if failures++; !step.ofTable {
				return false
			}
		}
	}
	return failures == 0
}

func (r *runner) record(step *Step, err error) {
	for _, change := range step.Changes {
		if err != nil {
			r.outcomes[change] = denied
			continue
		}
		if r.outcomes[change] != applied {
			r.report.Changed(change)
		}
		r.outcomes[change], r.result.Changed = applied, true
		r.result.CreatedOutbox = r.result.CreatedOutbox || change.Kind == CreateTable
	}
}

// executeWatched also returns the backends that made the step run into its lock timeout.
func (r *runner) executeWatched(ctx context.Context, step *Step) (blockers pgsession.Blockers, err error) {
	stop := pgsession.WatchBlockers(ctx, r.admin.Dial, func(found pgsession.Blockers) { blockers = found })
	err = r.execute(ctx, step)
	stop()
	if !pgsession.IsLockTimeout(err) {
		return nil, err
	}
	return blockers, err
}

func (r *runner) execute(ctx context.Context, step *Step) error {
	if step.concurrent {
		return r.executeConcurrently(ctx, step.sql[0])
	}
	// A step may number every row of a table.
	change := pgsession.Tx{Timeout: pgsession.NoTimeout, Settings: pgsession.Settings{"lock_timeout": repair.LockTimeout}}
	err := change.Run(ctx, r.conn, func(ctx context.Context) error {
		for _, sql := range step.sql {
			if _, err := r.conn.Exec(ctx, sql); err != nil {
				return err
			}
		}
		for _, role := range step.passwords {
			if err := setPassword(ctx, r.conn, role); err != nil {
				return err
			}
		}
		return nil
	})
	// Neon passes a password on when the transaction commits, and reports a rejection as an internal error.
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && step.passwords != nil && pg.Code == internalError {
		pg.Hint = hashedPasswordHint
	}
	return err
}

// executeConcurrently runs a statement that cannot be in a transaction, so that only a setting of the session can limit
// its waits. Behind a pooler, that setting would stay on a backend that the application uses next.
func (r *runner) executeConcurrently(ctx context.Context, sql string) error {
	if !pgsession.Direct(r.conn.PgConn()) {
		r.tell(r.report.Note, []string{"through a pooler, the index is built with the role's own lock_timeout and statement_timeout. " +
			"It waits for older transactions, but blocks no writer. If it times out, give " + repair.SetupURL() + " the server's direct address"})
		_, err := r.conn.Exec(ctx, sql)
		return err
	}
	if _, err := r.conn.Exec(ctx, "SET lock_timeout = '"+ddl.ConcurrentLockTimeout+"'"); err != nil {
		return err
	}
	_, err := r.conn.Exec(ctx, sql)
	_, resetErr := r.conn.Exec(ctx, "RESET lock_timeout")
	return errors.Join(err, resetErr)
}

func adminAdvice() string {
	return "give " + repair.SetupURL() +
		" an administrator who has CREATEROLE and CREATE on the database and the schema, and who owns the existing tables"
}

// SQLSTATEs.
const (
	insufficientPrivilege = "42501"
	lockNotAvailable      = "55P03"
	internalError         = "XX000"
)

func hasCode(err error, code string) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == code
}

// explain adds the remedy to a statement's error, and says whether a retry can help.
func explain(err error) error {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case !ok:
		return err
	case pg.Code == lockNotAvailable:
		return errclass.Transient.Problem("lock", "another transaction holds a lock that the setup needs; %s again when it has ended",
			repair.RunSetup())
	case pg.Code == insufficientPrivilege:
		return errclass.Configuration.Problem(repair.ReasonPrivilege, "%s; %s", pg.Message, adminAdvice())
	case pg.Hint != "":
		return errclass.Configuration.Problem("setup", "%s. %s", pg.Message, pg.Hint)
	case errclass.Of(err) == errclass.Transient:
		return err
	}
	return errclass.Configuration.Problem("setup", "%w", err)
}
