package progress

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/replication"
)

// FollowsNoDeadLetter returns an SQL condition on a row: it is not a later event of an open dead letter's key. A redrive
// needs those, or the key would end on the dead letter. Beyond maxOpenRead dead letters, every later row counts as one.
func (s Store) FollowsNoDeadLetter(tableSQL, keyColumn string) string {
	key := replication.Quote(keyColumn) + "::text"
	return fmt.Sprintf(`coalesce(%[1]s < least(
		((SELECT jsonb_object_agg(value, at ORDER BY at DESC) FROM %[2]s WHERE value IS NOT NULL) ->> %[3]s)::int8,
		(SELECT max(at) FROM %[2]s HAVING count(*) = %[4]d)), true)`, replication.Quote(s.Position), s.OpenRowsSQL(tableSQL, key), key, maxOpenRead)
}
