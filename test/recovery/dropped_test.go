package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// startDelayedRecovery returns a rig whose recovery has polled an event of billing.outbox that the new slot also has.
// The relay returns to the WAL when finish is called.
func startDelayedRecovery(t *testing.T) (r *rig, finish func()) {
	t.Helper()
	r = start(t, deployment.Config{
		Schemas: []string{"public", "billing"},
		Options: []string{"transactional.id=" + kafkatest.UniquePrefix(t) + "relay", "topic.creation.enable=true"},
	})
	r.StopWriting()
	r.awaitCheckpoint()

	// A writer without a transaction id delays the return to the WAL, but not the creation of the slot.
	writer := r.Connect()
	_, err := writer.Exec(r.Context(), `BEGIN; LOCK public.outbox IN ROW EXCLUSIVE MODE`)
	r.must(err)
	mark := r.relay.Mark()
	r.dropSlotInOutage()
	r.awaitLog(mark, "still open or prepared")
	r.Exec(r.insertBillingSQL())
	r.Await(`SELECT mode = 'polling' AND done = (SELECT max(position) FROM billing.outbox)
		FROM outbox_relay WHERE outbox = 'billing.outbox'::regclass`)

	return r, func() {
		_, err := writer.Exec(r.Context(), `COMMIT`)
		r.must(err)
		r.awaitLog(mark, "slot recovery complete")
	}
}

func (r *rig) insertBillingSQL() string {
	return `INSERT INTO billing.outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), '` + r.AggregateType("billing") + `', gen_random_uuid(), 'Changed', '{"version": 1}')`
}

// afterProgressUpdate runs a statement at the end of the first transaction whose change to a progress row meets a condition.
// It returns a function that waits for that.
func (r *rig) afterProgressUpdate(name, condition, statement string) (await func()) {
	r.Exec(`CREATE SEQUENCE ` + name + `;
		CREATE FUNCTION ` + name + `() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
			BEGIN IF nextval('public.` + name + `') = 1 THEN ` + statement + `; END IF; RETURN NULL; END $$;
		CREATE CONSTRAINT TRIGGER ` + name + ` AFTER UPDATE ON outbox_relay INITIALLY DEFERRED
			FOR EACH ROW WHEN (` + condition + `) EXECUTE FUNCTION ` + name + `()`)
	return func() { r.Await(`SELECT is_called FROM ` + name) }
}

// The switch to replication has checked the table's numbering, so its progress row still says which streamed events were polled.
func TestTableDroppedRightAfterRecoveryCausesNoDuplicate(t *testing.T) {
	t.Parallel()
	for name, interrupted := range map[string]bool{"first stream": false, "second stream": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, finish := startDelayedRecovery(t)
			awaitDrop := r.afterProgressUpdate("drop_table", `old.mode = 'polling' AND new.mode = 'replication'`,
				`DROP SCHEMA billing CASCADE`)
			awaitInterruption := func() {}
			if interrupted {
				awaitInterruption = r.afterProgressUpdate("end_stream", `old.owner IS NULL AND new.owner IS NOT NULL AND new.mode = 'replication'`,
					`PERFORM pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = new.name`)
			}
			finish()
			awaitDrop()
			awaitInterruption()
			r.Exec(r.InsertSQL())
			r.awaitCheckpoint()

			report := r.Judge()
			r.must(report.AtLeastOnce())
			if report.Repeats() > 0 {
				t.Errorf("events were sent again: %v", report)
			}
			// Once the stream has passed the switch, the row gives up the OID, which a restored server could reuse.
			r.Await(`SELECT count(*) = 1 FROM outbox_relay WHERE state ->> 'table' = 'billing.outbox' AND state #>> '{origin,table}' <> outbox::oid::text`)
		})
	}
}

// The numbering of a table that is dropped before the switch can no longer be checked, so its progress row must not filter the new slot.
// Here, that row covers the position of an event that polling has never seen.
func TestTableDroppedDuringRecoveryLosesNoEventOfNewSlot(t *testing.T) {
	t.Parallel()
	r, finish := startDelayedRecovery(t)
	r.Exec(`TRUNCATE billing.outbox RESTART IDENTITY; ` + r.insertBillingSQL() + `; DROP SCHEMA billing CASCADE`)
	finish()

	report := r.Judge()
	r.must(report.AtLeastOnce())
	if report.Repeats() > 1 {
		t.Errorf("only the dropped table's polled event may be sent again: %v", report)
	}
}
