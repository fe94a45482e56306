package source

import (
	"context"
	"sync"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// A standby gets the slot when its leader begins a recovery. A snapshot that it recorded and then gave up would keep that recovery from ending.
func TestRelayRecordsNoSnapshotAfterAnotherHasSwitchedToPolling(t *testing.T) {
	t.Parallel()
	r := newStreamRig(t, true, func(s *Settings) {
		s.Replication.Snapshot, s.Replication.Progress = start.Always, s.Polling.Progress
	})
	r.db.Exec(t, `COMMENT ON PUBLICATION outbox IS '`+dbstate.CommentSlot+r.db.Name+`'`)
	switchToPolling := sync.OnceFunc(func() { r.db.Exec(t, `UPDATE outbox_relay SET mode = 'polling', fresh = false, version = version + 1`) })
	r.manager.report.mayLead = func(context.Context) bool { // the relay has chosen its action by then
		switchToPolling()
		return true
	}

	if kind := r.open().source.Info().Kind; kind != KindPolling {
		t.Errorf("the relay has opened a source of the kind %v", kind)
	}
	var unfinished bool
	err := r.db.Connect(t).QueryRow(t.Context(), `SELECT obj_description(oid, 'pg_publication') LIKE '%unfinished%' FROM pg_publication`).Scan(&unfinished)
	if err != nil || unfinished {
		t.Errorf("an unfinished snapshot is recorded: %v, %v", unfinished, err)
	}
}
