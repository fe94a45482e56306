package setup

import (
	"context"
	"reflect"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/replication"
)

// readsStandby reports whether the relay's connection leads to a standby server, although the administrator's leads to the primary.
func readsStandby(ctx context.Context, database *postgres.Database) (bool, error) {
	config, err := database.Connect()
	if err != nil || config.ValidateConnect == nil { // without target_session_attrs, the relay accepts only a primary
		return false, err
	}
	connection := replication.Config{Connect: database.Connect, ApplicationName: setupApplication()}
	conn, err := connection.Dial(ctx)
	if err != nil { // the setup may have yet to create the role, and it tests the login afterwards
		return requiresStandby(&config.Config), nil
	}
	return conn.PgConn().ParameterStatus("in_hot_standby") == "on", pgsession.Close(conn)
}

// requiresStandby recognizes target_session_attrs=standby, of which pgx keeps only the function.
func requiresStandby(config *pgconn.Config) bool {
	return reflect.ValueOf(config.ValidateConnect).Pointer() == reflect.ValueOf(pgconn.ValidateConnectTargetSessionAttrsStandby).Pointer()
}
