package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// The numbering of a dropped table can no longer be checked, so its progress row must not filter the new slot.
// Here, that row covers the position of an event that polling has never seen.
func TestTableDroppedDuringRecoveryLosesNoEventOfNewSlot(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{
		Schemas: []string{"public", "billing"},
		Options: []string{"transactional.id=" + kafkatest.UniquePrefix(t) + "relay", "topic.creation.enable=true"},
	})
	r.StopWriting()
	r.awaitCheckpoint()
	insert := `INSERT INTO billing.outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), '` + r.AggregateType("billing") + `', gen_random_uuid(), 'Changed', '{"version": 1}')`

	// A writer without a transaction id delays the return to the WAL, but not the creation of the slot.
	writer := r.Connect()
	_, err := writer.Exec(r.Context(), `BEGIN; LOCK public.outbox IN ROW EXCLUSIVE MODE`)
	r.must(err)
	mark := r.relay.Mark()
	r.dropSlotInOutage()
	r.awaitLog(mark, "still open or prepared")
	r.Exec(insert)
	r.Await(`SELECT mode = 'polling' AND done = (SELECT max(position) FROM billing.outbox)
		FROM outbox_relay WHERE outbox = 'billing.outbox'::regclass`)

	r.Exec(`TRUNCATE billing.outbox RESTART IDENTITY; ` + insert + `; DROP SCHEMA billing CASCADE`)
	_, err = writer.Exec(r.Context(), `COMMIT`)
	r.must(err)
	r.awaitLog(mark, "slot recovery complete")

	report := r.Judge()
	r.must(report.AtLeastOnce())
	if report.Repeats() > 1 {
		t.Errorf("only the dropped table's polled event may be sent again: %v", report)
	}
}
