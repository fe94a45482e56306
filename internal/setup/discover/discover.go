// Package discover forwards to dbstate.
package discover

import "github.com/outbox-relay/outbox-relay/internal/dbstate"

const (
	TablesSQL         = dbstate.RankedTablesSQL
	HasIdentitySQL    = dbstate.HasIdentitySQL
	UsablePositionSQL = dbstate.UsablePositionSQL
	Likely            = dbstate.Likely
)

type Table = dbstate.RankedTable

var (
	Tables         = dbstate.RankTables
	Candidates     = dbstate.Candidates
	Pattern        = dbstate.Pattern
	CommonPosition = dbstate.CommonPosition
)
