package start_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// The walsender decodes each transaction inside one of its own, so transaction_timeout would
// end it in the middle of a large one, at every attempt.
func TestWalsenderHasNoTimeouts(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.SharedSince(t, 17))
	timeouts := []string{"transaction_timeout", "statement_timeout", "lock_timeout", "idle_session_timeout", "idle_in_transaction_session_timeout"}
	for _, name := range timeouts {
		db.Exec(t, `ALTER DATABASE `+db.Name+` SET `+name+` = '1min'`)
	}
	cfg := config(t, db)
	link, err := replication.Connect(within(t), &cfg.Config)
	if err != nil {
		t.Fatal(err)
	}
	defer link.Close()
	for _, name := range timeouts {
		results, err := link.Exec(within(t), "SHOW "+name).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		if got := string(results[0].Rows[0][0]); got != "0" {
			t.Errorf("%s = %s, want 0", name, got)
		}
	}
}
