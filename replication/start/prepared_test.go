package start_test

import (
	"context"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// stopAtBlocker records the first blocker's name, and ends the start.
type stopAtBlocker struct {
	*events
	stop context.CancelFunc
	name chan string
}

func (s stopAtBlocker) WaitingForTransaction(_ int32, name, _ string, _ time.Duration) {
	select {
	case s.name <- name:
	default:
	}
	s.stop()
}

func TestSlotCreationNamesAPreparedTransaction(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{Settings: map[string]string{"max_prepared_transactions": "1"}}))
	db.Exec(t, outboxTable)
	db.Exec(t, `BEGIN; INSERT INTO outbox VALUES (1); PREPARE TRANSACTION 'payment-17'`)
	defer db.Exec(t, `ROLLBACK PREPARED 'payment-17'`)
	if _, err := db.Connect(t).Exec(t.Context(), `BEGIN; INSERT INTO outbox VALUES (2)`); err != nil { // a newer writer
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(within(t))
	defer stop()
	report := stopAtBlocker{events: newEvents(), stop: stop, name: make(chan string, 1)}
	if _, err := start.Open(ctx, config(t, db), &start.Memory{}, report); err == nil || len(report.name) == 0 {
		t.Fatalf("no blocker was reported: %v", err)
	}
	if name := <-report.name; name != "payment-17" {
		t.Errorf("named %q, want the prepared transaction", name)
	}
}
