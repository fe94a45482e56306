package progress

import (
	"fmt"
	"strings"
)

// unnumberedSQL is the set of position 0, which all rows share that are older than the position column. While it is
// listed, the pruner keeps them all, and only the dead-letter topic tells which of them are dead letters.
const unnumberedSQL = `'{[0,1)}'::int8multirange`

// ListsUnnumbered reports whether the set has position 0, which is the lowest that it can have.
func (o OpenSet) ListsUnnumbered() bool { return strings.HasPrefix(o.Positions, "{[0,") }

// CloseUnnumberedSQL returns the statement with which an operator removes position 0 from a table's dead letters.
func (s Store) CloseUnnumberedSQL(table uint32) string {
	s.Outbox = table
	return fmt.Sprintf(`UPDATE %s p SET state = state || jsonb_build_object('dead', %s - %s) WHERE %s`, s.Table.SQL(), deadSQL, unnumberedSQL, s.mineSQL())
}
