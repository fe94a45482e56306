package cursor

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// UnlessSlow runs reads that may meet any number of dead rows, in an open transaction. PostgreSQL cancels
// a statement after one second, and the transaction survives that.
func UnlessSlow(ctx context.Context, conn *pgx.Conn, read func() error) (slow bool, _ error) {
	_, err := conn.Exec(ctx, "SAVEPOINT unless_slow; SET LOCAL statement_timeout = '1s'")
	if err != nil {
		return false, fmt.Errorf("set a statement timeout: %w", err)
	}
	err = read()
	if slow = sqlstate.Is(err, sqlstate.QueryCanceled); err != nil && !slow {
		return false, err
	}
	if _, err := conn.Exec(ctx, "ROLLBACK TO unless_slow; RELEASE unless_slow"); err != nil {
		return false, fmt.Errorf("remove the statement timeout: %w", err)
	}
	return slow, nil
}
