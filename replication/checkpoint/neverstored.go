package checkpoint

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Older releases could not store their progress where the replay functions are rejected, as on Aurora. They streamed
// without ever claiming the progress rows, so their slot looks moved, and the checkpoint is that of the first start.
// A recovery from there only costs duplicates. But if a cleanup job has made it impossible, stopping would end a deployment that has run.

const neverStoredMessage = "no relay has stored its progress since it began to stream from this server, so the slot cannot be checked; " +
	"the relay continues from the slot with a new checkpoint, and -verify finds any skipped rows"

// neverStored reports whether that explains why the recovery of a readable slot was refused.
func neverStored(ctx context.Context, conn *pgx.Conn, rows []progress.Row, cause progress.RecoveryCause, refusal error) bool {
	claimed := slices.ContainsFunc(rows, func(r progress.Row) bool { return r.Owner != "" })
	if claimed || cause != progress.SlotRecreated || refusal == nil || errclass.Of(refusal) != errclass.Human {
		return false
	}
	_, err := conn.Exec(ctx, `SELECT pg_catalog.pg_last_xact_replay_timestamp()`)
	return sqlstate.IsUnavailableFunction(err)
}
