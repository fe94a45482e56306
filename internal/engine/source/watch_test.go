package source

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/background"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The monitor takes a sample every five seconds for as long as the fault lasts, and the outbox may be large.
func TestMonitorReportsAMissingShardPublicationWithoutReadingTheOutbox(t *testing.T) {
	t.Parallel()
	db := pgtest.NewMeteredDB(t)
	r := newStreamRigOn(t, db, false, func(s *Settings) {
		s.Replication.Divide(replication.Shard{Index: 0, Count: 2, Key: "id"})
	})
	db.Exec(t, `ALTER TABLE outbox ADD position bigserial; INSERT INTO outbox VALUES ('a'); ALTER PUBLICATION outbox RENAME TO outbox_0_of_2`)
	db.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, r.manager.cfg.Replication.Slot)

	buffers := db.Buffers(t, "outbox", func() {
		defer background.Start(t.Context(), r.manager.watchSlot)()
		wait.Until(t, sessionDeadline, "the monitor reports the missing publication", func(context.Context) error {
			sample := r.manager.board.read().slotSample
			switch {
			case sample == nil:
				return errors.New("there is no sample yet")
			case !strings.Contains(errorText(sample.Tables), "1 of 2 shards have no publication"):
				return errors.Join(errors.New("the sample does not report it"), sample.Err, sample.Tables)
			}
			return nil
		})
	})
	if buffers > 0 {
		t.Errorf("the monitor has read %d buffers of the outbox", buffers)
	}
}
