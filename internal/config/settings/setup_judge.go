package settings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/internal/setup/provision"
	"github.com/outbox-relay/outbox-relay/internal/setup/report"
	"github.com/outbox-relay/outbox-relay/replication"
)

// invalidPassword is the SQLSTATE for a wrong password, an expired one, and a missing role.
const invalidPassword = "28P01"

// setupJudge applies the rules of startup to a database whose plan is complete. The plan has
// already compared each role's privileges, including the application's, with what it needs.
type setupJudge struct {
	*Settings
	asAdmin func() (*pgx.ConnConfig, error)
	report  provision.Reporter
}

func (j *setupJudge) run(ctx context.Context, config *provision.Config, result provision.Result) error {
	asItself, err := j.tryLogin(ctx, "relay", &j.Database)
	if err != nil {
		return err
	}
	if result.Locked != nil { // one tenant's maintenance must not fail the deployment of all
		j.report.Warning(result.Locked[0] + " is locked, so only the catalog was checked; run -check when that has ended")
		return nil
	}
	if err := j.relay(ctx, asItself); err != nil || result.PrunerIsForeign {
		return err
	}
	pruner, err := j.Pruner()
	if err != nil { // the relay works without a pruner, which reports its own options
		return nil
	}
	if config.Pruner != config.Relay || pruner.Database.Name() != j.Database.Name() {
		if asItself, err = j.tryLogin(ctx, "pruner", &pruner.Database); err != nil {
			return err
		}
	}
	if !asItself {
		return nil
	}
	return j.pruner(prune.Check(ctx, pruner.Build(prometheus.NewRegistry(), zerolog.Nop(), io.Discard)))
}

// tryLogin reports whether a program can log in from this host. It fails only if the server rejects
// the configured password, which it would do from any host.
func (j *setupJudge) tryLogin(ctx context.Context, program string, database *postgres.Database) (bool, error) {
	if j.Setup.URL != nil && database.URL == "" && database.Hostname == "" { // the options name only its role
		return false, nil
	}
	connection := replication.Config{Connect: database.Connect, ApplicationName: setupApplication()}
	conn, err := connection.Dial(ctx)
	if err == nil {
		return true, pgsession.Close(conn)
	}
	role, roleErr := login(database)
	if rejection, ok := errors.AsType[*pgconn.PgError](err); ok && rejection.Code == invalidPassword && roleErr == nil && role.Password != "" && !role.IAM {
		return false, daemon.Configuration(fmt.Errorf("the %s cannot log in: %w; the setup does not change the password of an existing role, "+
			`so correct the configured one, or set it in psql with \password %s`, program, rejection, replication.Quote(role.Name)))
	}
	j.report.Warning("the " + program + " cannot log in from this host, and the setup does not change pg_hba.conf: " + err.Error())
	return false, ctx.Err()
}

// relay returns what would stop the relay or leave events unsent. Without the relay's own login, the
// administrator's is used, and whatever depends on the role is ignored.
func (j *setupJudge) relay(ctx context.Context, asItself bool) error {
	config, err := j.Complete(zerolog.Nop(), health.NewMetrics(prometheus.NewRegistry(), j.Relay.Replication.Slot, j.MaxTopics))
	if err != nil {
		return daemon.Configuration(err)
	}
	config.Replication.ApplicationName = setupApplication()
	if !asItself {
		config.Replication.Connect = j.asAdmin
		config.Polling.Dial = config.Replication.Dial
	}
	var errs []error
	for _, f := range check.Database(ctx, check.Config{Config: config, RouterOptions: j.Router}).Checks {
		aboutLogin := f.Check == "postgresql.replication" || f.Check == "postgresql.connection" || replication.Reason(f.Err) == "privilege"
		switch {
		case f.Err == nil || aboutLogin && !asItself:
		case f.Level == report.Error:
			errs = appendDistinct(errs, &daemon.ExitError{Code: f.Code, Err: f.Err})
		case replication.Reason(f.Err) == "table_unnamed":
			j.report.Warning(f.Message)
		case slices.Contains(toleratedByStartup, f.Check):
			errs = appendDistinct(errs, daemon.Configuration(f.Err))
		}
	}
	return errors.Join(errs...)
}

// toleratedByStartup are the checks whose problems do not stop a relay that has its slot and another table to relay.
var toleratedByStartup = []string{"postgresql.table", "postgresql.publication", "postgresql.progress"}

// pruner returns the errors of its configuration, and those with a repair. Others concern the proof of delivery, which a running relay may yet provide.
func (j *setupJudge) pruner(result report.Report) error {
	var errs []error
	for _, f := range result.Checks {
		if f.Level == report.Error && (f.Code == daemon.Config || f.Repair != "") {
			errs = appendDistinct(errs, daemon.Configuration(fmt.Errorf("the pruner: %w", f.Err)))
		}
	}
	return errors.Join(errs...)
}

func appendDistinct(errs []error, err error) []error {
	if slices.ContainsFunc(errs, func(e error) bool { return strings.HasSuffix(err.Error(), e.Error()) }) {
		return errs
	}
	return append(errs, err)
}
