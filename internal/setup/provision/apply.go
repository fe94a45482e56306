package provision

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/internal/setup/repair"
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

// Run makes the database match the configuration, and reports whether it changed anything.
// It does all that it can, and returns what is left as errors.
func Run(ctx context.Context, c *Config, admin replication.Config, report Reporter) (changed bool, _ error) {
	r := &runner{config: c, admin: admin, report: report}
	err := r.run(ctx)
	return r.changed, errors.Join(append(r.errs, err)...)
}

type runner struct {
	config *Config
	admin  replication.Config
	report Reporter
	conn   *pgx.Conn

	changed bool
	errs    []error // that did not stop the run
}

func (r *runner) run(ctx context.Context) (err error) {
	if r.conn, err = r.dial(ctx); err != nil {
		return err
	}
	defer replication.CloseSQL(r.conn) //nolint:errcheck // every step has committed or failed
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
	for _, text := range plan.Warnings {
		r.report.Warning(text)
	}
	r.apply(ctx, plan.Steps)
	if r.changed && len(r.errs) == 0 {
		err = r.verify(ctx)
	}
	for _, text := range plan.Notes {
		r.report.Note(text)
	}
	r.errs = append(r.errs, plan.Problems...)
	return err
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
	if notice.Code == ddl.UnsentRowsCode {
		r.report.Warning(notice.Message + ". " + notice.Hint)
	}
}

func (r *runner) plan(ctx context.Context) (*Plan, error) {
	facts, err := Inspect(ctx, r.conn, r.config)
	if err != nil {
		return nil, explain(err)
	}
	if facts.rows == nil {
		return nil, replication.Configuration.Problem("privilege", "role %s cannot read all rows of %s; %s",
			r.conn.Config().User, r.config.Script.Progress, adminAdvice)
	}
	return NewPlan(r.config, facts)
}

func (r *runner) apply(ctx context.Context, steps []*Step) {
	failures, done := 0, make(map[*Step]bool)
	for _, step := range steps {
		if failures > 0 && !step.ofTable || failures == maxFailures {
			return
		}
		if step.after != nil && !done[step.after] {
			continue
		}
		err := r.execute(ctx, step)
		done[step] = err == nil
		switch denied := step.ifDenied != nil && hasCode(err, insufficientPrivilege); {
		case err == nil:
			for _, change := range step.Changes {
				r.changed = true
				r.report.Changed(change)
			}
		case denied && step.optional:
			r.report.Warning(step.ifDenied.Error())
		case denied:
			r.errs = append(r.errs, step.ifDenied)
		default:
			r.errs = append(r.errs, fmt.Errorf("cannot %s: %w", step.purpose(), explain(err)))
			if failures++; !step.ofTable {
				return
			}
		}
	}
}

func (r *runner) execute(ctx context.Context, step *Step) error {
	if step.concurrent {
		return r.executeConcurrently(ctx, step.sql[0])
	}
	// A step may number every row of a table.
	change := pgsession.Tx{Timeout: pgsession.NoTimeout, Settings: pgsession.Settings{"lock_timeout": repair.LockTimeout}}
	return change.Run(ctx, r.conn, func(ctx context.Context) error {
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
}

func (r *runner) executeConcurrently(ctx context.Context, sql string) error {
	if _, err := r.conn.Exec(ctx, "SET lock_timeout = '"+ddl.ConcurrentLockTimeout+"'"); err != nil {
		return err
	}
	_, err := r.conn.Exec(ctx, sql)
	_, resetErr := r.conn.Exec(ctx, "RESET lock_timeout")
	return errors.Join(err, resetErr)
}

// verify finds the grants that had no effect, for which PostgreSQL only warns.
func (r *runner) verify(ctx context.Context) error {
	plan, err := r.plan(ctx)
	if err != nil {
		return err
	}
	changes := plan.Changes()
	if i := slices.IndexFunc(changes, func(c Change) bool { return c.Kind == Grant }); i >= 0 {
		return replication.Configuration.Problem("privilege", "role %s was not allowed to %s; %s", r.conn.Config().User, changes[i].Text, adminAdvice)
	}
	return nil
}

const adminAdvice = "give -setup.url an administrator who has CREATEROLE and CREATE on the database and the schema, and who owns the existing tables"

// SQLSTATEs.
const (
	insufficientPrivilege = "42501"
	lockNotAvailable      = "55P03"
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
		return replication.Transient.Problem("lock", "another transaction holds a lock that the setup needs; run -setup again when it has ended")
	case pg.Code == insufficientPrivilege:
		return replication.Configuration.Problem("privilege", "%s; %s", pg.Message, adminAdvice)
	case pg.Hint != "":
		return replication.Configuration.Problem("setup", "%s. %s", pg.Message, pg.Hint)
	case replication.ClassOf(err) == replication.Transient:
		return err
	}
	return replication.Configuration.Problem("setup", "%w", err)
}
