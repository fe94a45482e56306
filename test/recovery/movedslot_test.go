package recovery_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const dropWarning = "Dropping a slot loses the unsent events"

// withMovedSlot returns a rig without slot recovery, whose relay has stopped, and whose slot has skipped a row.
func withMovedSlot(t *testing.T, major int) *rig {
	t.Helper()
	r := &rig{Deployment: deployment.New(t, deployment.Config{Server: pgserver.Config{Major: major}, FakeKafka: true}), t: t}
	r.SetUp("-slot.create")
	r.Exec(`GRANT SELECT ON outbox TO outbox_relay`)
	r.relay = r.Relay("-slot.create").Streaming(t)
	r.stopRelay()
	r.writeRow("skipped", 1)
	r.Exec(advanceSlotSQL)
	return r
}

// writeWithoutPublication writes a row that the slot cannot decode.
func (r *rig) writeWithoutPublication() {
	r.t.Helper()
	r.Exec(`ALTER PUBLICATION outbox_relay RENAME TO elsewhere`)
	r.writeRow("undecodable", 1)
	r.Exec(`ALTER PUBLICATION elsewhere RENAME TO outbox_relay`)
}

// awaitStreamAfterSnapshot waits, from log line mark on, until a snapshot is complete and the relay streams from its slot.
func (r *rig) awaitStreamAfterSnapshot(mark int) {
	r.t.Helper()
	_, err := r.relay.WaitLog(r.Context(), r.awaitLog(mark, "snapshot complete").N, proctest.StreamsFromSlot)
	r.must(err)
}

// Older servers end the stream with an error at such a row, and newer ones skip it with a warning.
func TestWhenNeededReplacesMovedSlotThatCannotBeDecoded(t *testing.T) {
	t.Parallel()
	for _, major := range []int{pgtest.OldestMajor, pgtest.NewestMajor} {
		t.Run(fmt.Sprint("PostgreSQL ", major), func(t *testing.T) {
			t.Parallel()
			r := withMovedSlot(t, major)
			r.writeDeletedRow("deleted", 1)
			r.writeWithoutPublication()

			r.relay = r.Relay("-snapshot.mode", "when_needed")
			warning := r.awaitLog(0, dropWarning)
			if !strings.Contains(warning.Text, `"level":"warn"`) {
				t.Fatalf("the relay has not replaced the slot: %s", warning.Text)
			}
			r.writeRow("during the replacement", 1)
			r.awaitStreamAfterSnapshot(warning.N)
			r.writeRow("streamed", 1)
			r.requireNewestLast()
			r.Await(`SELECT count(*) = 1 FROM pg_replication_slots`)
		})
	}
}

// Only the WAL that the slot had when it was found moved can cost the slot.
func TestWhenNeededKeepsSlotThatBecomesUndecodableLater(t *testing.T) {
	t.Parallel()
	r := withMovedSlot(t, 0)
	r.relay = r.Relay("-snapshot.mode", "when_needed")
	r.awaitStreamAfterSnapshot(0)
	r.writeRow("streamed", 1)
	deployment.DB(r.Server).AwaitConfirmed(t, "outbox_relay", r.relay.Done())

	r.writeWithoutPublication()
	r.relay.MustEnd(t, exitOperator, dropWarning)
	r.Await(`SELECT count(*) = 1 FROM pg_replication_slots`)
}

// The slot skips this row without an error, so the snapshot must wait for it, as that of a new slot would.
func TestSnapshotOfMovedSlotWaitsForOpenWriter(t *testing.T) {
	t.Parallel()
	r := withMovedSlot(t, 0)
	r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
	writer := r.Connect()
	_, err := writer.Exec(r.Context(), `BEGIN; `+r.InsertSQL())
	r.must(err)
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE outbox`)

	r.relay = r.Relay("-snapshot.mode", "when_needed")
	_, err = r.relay.WaitLog(r.Context(), 0, func(line string) bool {
		return strings.Contains(line, "an open transaction") || strings.Contains(line, "snapshot complete")
	})
	r.must(err)
	_, err = writer.Exec(r.Context(), `COMMIT`)
	r.must(err)
	r.requireNewestLast()
}

// A new slot and its marker need one slot more than the relay has.
func TestUndecodableSlotIsKeptIfItCannotBeReplaced(t *testing.T) {
	t.Parallel()
	r := withMovedSlot(t, 0)
	r.writeWithoutPublication()
	r.Exec(`SELECT pg_create_physical_replication_slot('other_' || n) FROM generate_series(2, current_setting('max_replication_slots')::int) n`)
	r.Relay("-snapshot.mode", "when_needed").MustEnd(t, exitOperator, dropWarning)
	r.Await(`SELECT count(*) = 1 FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`)
}
