package polling_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication/checkpoint"
	"github.com/outbox-relay/outbox-relay/replication/polling"
)

func TestTableThatWasLockedAtTheStartOfARecoveryIsCheckedBeforeItIsPolled(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	sendOne(t, db)
	db.Exec(t, insertSQL("unsent", 1)+`DELETE FROM outbox;
		UPDATE outbox_relay SET mode = 'replication', start_position = 0, checkpoint_at = now()`)
	cfg, holder := config(t, db.DSN, "a"), db.Connect(t)
	cfg.Recover = true
	execute(t, holder, `BEGIN; LOCK outbox`)
	if cause, err := checkpoint.Recover(t.Context(), cfg); cause == "" || err != nil {
		t.Fatalf("no recovery started; error: %v", err)
	}
	execute(t, holder, `ROLLBACK`)

	source, err := polling.Open(t.Context(), polling.Config{Config: cfg}, newEvents())
	if err == nil {
		defer source.Close() //nolint:errcheck // the test has failed
	}
	if !strings.Contains(fmt.Sprint(err), "last checkpointed row") {
		t.Errorf("got %v, want an error about the deleted rows", err)
	}
}
