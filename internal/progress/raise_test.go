package progress_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func TestRepairWidensOnlyAPositionThatItWouldLeaveNearItsEnd(t *testing.T) {
	t.Parallel()
	const narrowSQL = `ALTER TABLE events ALTER position TYPE int; ALTER SEQUENCE events_position_seq AS int;`
	exhaustSQL := continueAfter(1<<31-2) + insertEvents("last", 1)
	r := newRecoveryRig(t)
	for name, test := range map[string]struct {
		narrow bool
		sql    string
		widens bool
	}{
		"bigint":           {sql: exhaustSQL + continueAfter(1)},
		"young serial":     {narrow: true, sql: continueAfter(1)},
		"half-used serial": {narrow: true, sql: continueAfter(1_900_000_000) + insertEvents("last", 1) + continueAfter(1)},
		"exhausted serial": {narrow: true, sql: exhaustSQL + continueAfter(1), widens: true},
		"negative restart": {narrow: true, sql: exhaustSQL + `ALTER SEQUENCE events_position_seq MINVALUE -100 RESTART -100;`, widens: true},
	} {
		r.storeCheckpoint()
		if test.narrow {
			execute(t, r.conn, narrowSQL)
		}
		execute(t, r.conn, test.sql+insertEvents("new", 2))
		first, second := r.refuse(), r.refuse() // the second finds the stored halt
		for _, refusal := range []error{first, second} {
			if refusal == nil || strings.Contains(refusal.Error(), "rewrites the table") != test.widens || strings.Contains(refusal.Error(), "bigint") != test.widens {
				t.Fatalf("%s: got %v", name, refusal)
			}
		}
		execute(t, r.conn, printed.SQL(t, second.Error()))
		execute(t, r.conn, insertEvents("newer", 2))
		var pending int
		r.must(r.conn.QueryRow(t.Context(), `SELECT count(*) FROM events, outbox_relay WHERE id LIKE 'new%' AND position > done`).Scan(&pending))
		if pending != 4 {
			t.Errorf("%s: polling would send %d of the 4 new rows", name, pending)
		}
	}
}
