package setup

import (
	"context"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/replication"
)

// checkPooledLogin fails if the server rejects the role that a pooler derives from the relay's login. The setup would
// create a role with the whole name, which the pooler never uses. Any other failure is left to the test of the result.
func checkPooledLogin(ctx context.Context, login string, database *postgres.Database) error {
	if !strings.ContainsAny(login, pgsession.LoginSeparators) {
		return nil
	}
	connection := replication.Config{Connect: database.Connect, ApplicationName: setupApplication()}
	conn, err := connection.Dial(ctx)
	switch {
	case err == nil:
		return pgsession.Close(conn)
	case pgsession.RoleBehindPooler(login, err) == "", sqlstate.Is(err, invalidPassword) && !database.OptionsGivePassword():
		return nil
	}
	return rejectedLogin("the relay cannot log in: %w", err)
}
