package polling_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestWatchNoticesTheRepairOfAReadOnlyDatabase(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	writer := db.Connect(t) // it stays writable
	db.Exec(t, `ALTER DATABASE `+pgx.Identifier{db.Name}.Sanitize()+` SET default_transaction_read_only = on`)
	if _, err := writer.Exec(t.Context(), `INSERT INTO outbox VALUES ('first'); BEGIN; INSERT INTO outbox VALUES ('second')`); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(pgtest.Bounded(t))
	defer cancel()
	var samples []polling.Sample
	polling.Watch(ctx, config(t, db.DSN, "a"), time.Millisecond, func(s polling.Sample) {
		if s.Err != nil {
			return
		}
		if samples = append(samples, s); len(samples) > 1 {
			cancel()
			return
		}
		remedy, found := errors.AsType[*replication.Remedy](s.Setup)
		if !found {
			t.Fatalf("no remedy: %v", s.Setup)
		}
		db.Exec(t, remedy.SQL[0])
	}, func(_, _ error) {})
	if len(samples) != 2 || samples[1].Setup != nil || samples[1].Waiting != 2 {
		t.Errorf("want no problem and two waiting events after the repair, got %+v", samples)
	}
}
