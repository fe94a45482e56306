// Package outboxtable forwards to dbstate.
package outboxtable

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/dbstate"
	"github.com/outbox-relay/outbox-relay/replication"
)

type Member = dbstate.Member

var (
	MembersSQL = dbstate.MembersSQL
	Resolve    = dbstate.Resolve
)

func Parent(ctx context.Context, conn *pgx.Conn, tables *replication.Filter, child uint32) (uint32, replication.Name, error) {
	return dbstate.Parent(ctx, conn, tables.Match, child)
}
