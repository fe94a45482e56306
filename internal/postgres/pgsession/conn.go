package pgsession

import (
	"context"
	"net"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// connectTimeout bounds a connection attempt if the connection string does not.
	connectTimeout = 10 * time.Second
	// closeTimeout bounds closing a connection to a server that may no longer respond.
	closeTimeout = 2 * time.Second
	// unacknowledgedTimeout is how long an SQL connection waits for the server's host to acknowledge data.
	unacknowledgedTimeout = 20 * time.Second
)

// keepAlive notices within half a minute that the server has vanished, even during a query without a deadline.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 4}

// Configure sets what SQL and replication connections have in common.
func Configure(config *pgx.ConnConfig, applicationName string) {
	config.RuntimeParams["client_encoding"] = "UTF8" // poolers track this one for each client
	config.RuntimeParams["application_name"] = applicationName
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	config.StatementCacheCapacity = MaxPrepared
	config.DialFunc = (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = connectTimeout
	}
}

// Connect opens an SQL connection with a configuration that has passed Configure, and pins it if it is direct.
func Connect(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	config.DialFunc = (&net.Dialer{KeepAliveConfig: keepAlive, Control: limitUnacknowledged}).DialContext
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
	defer cancel()
	if err := pinIfDirect(ctx, conn.PgConn(), ownBackendPIDSQL(config.RuntimeParams["application_name"])); err != nil {
		Close(conn) //nolint:errcheck // the first error is the cause
		return nil, err
	}
	return conn, nil
}

// Close closes a connection, which may be nil. It also waits for the cleanup that pgconn starts after a canceled query.
func Close(conn *pgx.Conn) error {
	if conn == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := conn.Close(ctx)
	select {
	case <-conn.PgConn().CleanupDone():
	case <-ctx.Done():
	}
	return err
}

// Dialer opens a pinned connection. It is usually the Dial method of a replication.Config.
type Dialer func(context.Context) (*pgx.Conn, error)

// WithConn calls do with a new connection, and closes it afterwards. The timeout, which may be
// NoTimeout, covers connecting and do.
func WithConn(ctx context.Context, dial Dialer, timeout time.Duration, do func(context.Context, *pgx.Conn) error) error {
	_, err := Query(ctx, dial, timeout, func(ctx context.Context, conn *pgx.Conn) (struct{}, error) { return struct{}{}, do(ctx, conn) })
	return err
}

// Query is WithConn for a function with a result.
func Query[T any](ctx context.Context, dial Dialer, timeout time.Duration, do func(context.Context, *pgx.Conn) (T, error)) (T, error) {
	if timeout != NoTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	conn, err := dial(ctx)
	if err != nil {
		var none T
		return none, err
	}
	defer Close(conn) //nolint:errcheck // do has committed or failed
	return do(ctx, conn)
}
