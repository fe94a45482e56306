package replication

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// deniedLogin adds the repair to a login that failed with insufficient_privilege. That SQLSTATE has several
// causes, which the server's routine tells apart in any language. A proxy may pass on only the message.
func deniedLogin(config *pgx.ConnConfig, err error) error {
	var denial pgconn.PgError
	for _, attempt := range slices.Concat(errclass.Joined(err), []error{err}) {
		if pg, ok := errors.AsType[*pgconn.PgError](attempt); ok && errclass.Reason(pg) == repair.ReasonPrivilege {
			denial = *pg
			break
		}
	}
	switch {
	case denial.Routine == "CheckMyDatabase", strings.Contains(denial.Message, "permission denied for database"):
		return repair.SQL(fmt.Errorf("%w; the role lacks CONNECT", err), repair.GrantConnect(cmp.Or(config.Database, config.User), config.User))
	case strings.HasPrefix(denial.Routine, "set_config"):
		return fmt.Errorf("%w; remove that parameter from the connection string", err)
	case config.RuntimeParams["replication"] != "":
		procedure := repair.Procedure{
			Cause:   err,
			Details: []string{repair.RoleHazard},
			Steps: []repair.Step{
				repair.Run("On a managed service, grant its replication role. Otherwise", "ALTER ROLE "+pgsession.Quote(config.User)+" REPLICATION"),
				repair.Do("Restart the relay"),
			},
			Link: "docs/postgresql.md#role-and-publication",
		}
		return procedure.Problem()
	}
	return err
}

// unusableRole adds the repair to a login that failed, or may have failed, because the role has NOLOGIN. Otherwise it returns nil.
func unusableRole(config *pgx.ConnConfig, err error) error {
	allow := "ALTER ROLE " + pgsession.Quote(config.User) + " LOGIN"
	switch rejection := pgsession.RejectionOf(err); {
	case rejection == pgsession.NoLogin:
		return repair.SQL(repair.ForEveryUser(err), allow)
	case rejection == pgsession.MissingRoleOrNoLogin && pgsession.RoleBehindPooler(config.User, err) == "":
		return repair.SQL(fmt.Errorf("%w; if the role does not exist, create it with %s. Otherwise it lacks LOGIN", err, repair.SetupCommand()), allow)
	}
	return nil
}
