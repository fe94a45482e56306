package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// A switch of only the remaining tables would leave the progress rows in different modes, which stops every relay.
func TestSwitchToPollingWaitsForTableThatLeftMeanwhile(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{Schemas: []string{"public", "billing"}, FakeKafka: true}), t: t}
	r.CreateSlot()
	r.ApplyDDL("-mode", "polling")
	commit := r.openWriter()
	r.relay = r.Relay("-mode", "polling", "-snapshot.mode=no_data").Listening(t) // otherwise the start itself waits for the writer
	r.awaitLog(0, "mode switch is waiting")

	r.Exec(`ALTER TABLE billing.outbox RENAME TO retired`)
	wait.Until(t, deployment.Timeout, "the switch waits for the table", func(context.Context) error {
		_, modeSwitch, _ := strings.Cut(r.relay.Get(t, "/status"), `"blocked"`)
		if reason, _, _ := strings.Cut(modeSwitch, ";"); !strings.Contains(reason, "no longer matches the table options") {
			return errors.New(reason)
		}
		return nil
	})
	commit()
	r.AwaitDelivery()
	r.Await(`SELECT bool_and(mode = 'replication') FROM outbox_relay`)

	r.Exec(`ALTER TABLE billing.retired RENAME TO outbox`)
	r.Await(`SELECT bool_and(mode = 'polling') FROM outbox_relay`)
	r.Exec(r.InsertSQL())
	r.DropSlot()
	r.must(r.Judge().ExactlyOnce())
}

// The lock keeps the first relay from checkpointing an event, so polling sends it again. It must then repeat the
// key's newer event too, which the second relay has streamed.
func TestSwitchToPollingComparesTableThatWasLocked(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{Schemas: []string{"public", "billing"}, FakeKafka: true})
	r.StopWriting()
	r.awaitCheckpoint()
	insert := func(version int) string {
		return fmt.Sprintf(`INSERT INTO billing.outbox (id, aggregatetype, aggregateid, type, payload)
			VALUES (gen_random_uuid(), '%s', 'locked', 'Changed', '{"version": %d}')`, r.AggregateType("billing"), version)
	}
	writer, locker := r.Connect(), r.Connect()
	exec := func(conn *pgx.Conn, sql string) {
		if _, err := conn.Exec(r.Context(), sql); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
	exec(writer, "BEGIN; "+insert(1))
	var locking sync.WaitGroup
	locking.Go(func() { exec(locker, `BEGIN; LOCK billing.outbox`) })
	r.Await(`SELECT EXISTS (SELECT FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND NOT granted)`)
	exec(writer, "COMMIT")
	locking.Wait()
	r.AwaitDelivery()
	r.relay.Send(t, syscall.SIGTERM)
	r.relay.MustEnd(t, 4, "sent again")
	r.awaitIdleSlot()

	r.relay = r.Relay("-mode", "polling").Listening(t)
	r.awaitLog(0, "mode switch is waiting")
	for range 8 { // so many checkpoints of the other table include a comparison with the stream
		r.Exec(r.InsertSQL())
		r.awaitCheckpoint()
	}
	exec(locker, insert(2)+"; COMMIT")
	r.Await(`SELECT bool_and(mode = 'polling' AND done = pg_sequence_last_value(pg_get_serial_sequence(outbox::text, 'position')::regclass)
		AND gap_lo = '{}') FROM outbox_relay`)
	r.DropSlot()
	r.requireNewestLast()
}
