package pgsession

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// IdleLimit is how long the server lets a client hold locks without sending a statement. Together with
	// a wait for the lock itself, it stays below the 15 seconds for which a writer or a successor may be blocked.
	IdleLimit = 8 * time.Second
	// NetworkLimit is how long the server keeps a connection whose peer acknowledges nothing, or reads nothing.
	NetworkLimit = 10 * time.Second
)

// networkLimits end the backend of a client whose host has vanished. The keepalives cover an idle
// connection, and tcp_user_timeout one with unacknowledged data. On Linux, tcp_user_timeout also
// expires if the client is alive but does not read, so a result must be read without waiting for Kafka.
var networkLimits = Settings{
	"tcp_keepalives_idle":     "6",
	"tcp_keepalives_interval": "1",
	"tcp_keepalives_count":    "4",
	"tcp_user_timeout":        Milliseconds(NetworkLimit),
	// Without it, a backend notices a dead socket only after its statement.
	connectionCheck: "1000",
}

const connectionCheck = "client_connection_check_interval"

// supportedSQL selects the settings that the server has. Only Linux accepts connectionCheck in every version,
// and other systems log each attempt to set tcp_user_timeout.
const supportedSQL = `pg_catalog.current_setting(name, true) IS NOT NULL
	AND (name NOT IN ('` + connectionCheck + `', 'tcp_user_timeout') OR pg_catalog.version() ~ 'linux')`

// IdleInTransaction is the setting that ends the transaction of a frozen client, also behind a pooler.
const IdleInTransaction = "idle_in_transaction_session_timeout"

// Milliseconds formats the value of a timeout setting.
func Milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// PinReplication is Pin for a replication connection. Its only open transaction is that of an exported
// snapshot, which must last until another connection has imported it.
func PinReplication(ctx context.Context, conn *pgconn.PgConn) error {
	return pin(ctx, conn, Settings{IdleInTransaction: "0"})
}

// PrepareToStream restores the server's own network settings on a replication connection. While it streams,
// wal_sender_timeout alone decides when the relay is gone, and backpressure may stop it from reading.
func PrepareToStream(ctx context.Context, conn *pgconn.PgConn) error {
	sql := "RESET " + strings.Join(slices.Sorted(maps.Keys(networkLimits)), "; RESET ")
	if err := conn.Exec(ctx, sql).Close(); err != nil {
		return fmt.Errorf("reset the network timeouts: %w", err)
	}
	return nil
}

// IdleSessionSQL returns an expression that limits how long a session with a session-level lock may be idle.
// The connection must own its backend. A limit of 0 removes it.
func IdleSessionSQL(limit time.Duration) string {
	return "pg_catalog.set_config('idle_session_timeout', '" + Milliseconds(limit) + "', false)"
}
