package recovery_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	reusedReason = "positions were reused"
	raiseSQL     = `SELECT setval('public.outbox_position_seq', max(position)) FROM public.outbox`
	advanceSQL   = `SELECT pg_replication_slot_advance('outbox_relay', pg_current_wal_lsn())`
)

// startWithOldRows returns a streaming relay whose checkpoint is so far above the oldest rows that only the sequence
// reveals the reuse of their positions.
func startWithOldRows(t *testing.T, config deployment.Config) *rig {
	t.Helper()
	config.FakeKafka = true
	r := setUp(t, config)
	r.restart()
	r.awaitCheckpoint()
	r.insert(5)
	r.Exec(`SELECT setval('public.outbox_position_seq', 50000)`)
	r.insert(20)
	r.awaitCheckpoint()
	return r
}

func (r *rig) insert(events int) {
	r.t.Helper()
	r.Exec(fmt.Sprintf(`DO $$ BEGIN FOR i IN 1..%d LOOP %s; END LOOP; END $$`, events, r.InsertSQL()))
}

func (r *rig) reusePositions() {
	r.t.Helper()
	r.Exec(`SELECT setval('public.outbox_position_seq', 1)`)
	r.insert(3)
}

// refuse requires that a new relay exits for the reused positions.
func (r *rig) refuse(args ...string) {
	r.t.Helper()
	r.awaitIdleSlot()
	r.relay = r.Relay(args...)
	r.relay.MustEnd(r.t, exitOperator, reusedReason)
}

// repairAndDeliver follows the last relay's exit message.
func (r *rig) repairAndDeliver(args ...string) {
	r.t.Helper()
	r.followAdvice(r.awaitLog(0, `"exit_code":`))
	r.relay = r.Relay(args...).Listening(r.t)
	r.requireComplete()
}

func TestRefusalOutlastsARaisedSequence(t *testing.T) {
	t.Parallel()
	replaceSlot := func(r *rig) { r.DropSlot(); r.CreateSlot() }
	for name, tt := range map[string]struct {
		config  deployment.Config
		args    []string
		fault   func(*rig)
		between func(*rig) // runs after the sequence was raised
	}{
		"missing slot":     {fault: (*rig).DropSlot},
		"invalidated slot": {fault: (*rig).InvalidateSlot},
		"recreated slot":   {fault: replaceSlot},
		"advanced slot":    {fault: func(r *rig) { r.Exec(advanceSQL) }},
		"changed publication": {fault: func(r *rig) {
			r.Exec(`ALTER PUBLICATION outbox_relay SET (publish = 'insert, truncate')`)
		}},
		"one of two outboxes":  {fault: (*rig).DropSlot, config: deployment.Config{Schemas: []string{"billing", "public"}}},
		"polling requested":    {fault: (*rig).DropSlot, args: []string{"-mode", "polling"}},
		"slot created by hand": {fault: (*rig).DropSlot, between: (*rig).CreateSlot},
		"setup and pruner": {fault: (*rig).DropSlot, between: func(r *rig) {
			if out, _ := r.Shell(`OUTBOX_RELAY_SETUP_URL="$ADMIN_URL" outbox-relay -config outbox.conf -setup`); !strings.Contains(out, reusedReason) {
				r.t.Errorf("the setup does not report the refusal:\n%s", out)
			}
			if out, _ := r.Shell(`outbox-pruner -config outbox.conf -once`); !strings.Contains(out, "was set back") {
				r.t.Errorf("the pruner does not report the halt:\n%s", out)
			}
		}},
		"missing slot without recovery": {fault: (*rig).DropSlot, between: func(r *rig) {
			r.Relay("-slot.recover=false").MustEnd(r.t, exitOperator, "does not exist")
		}},
		"new slot without recovery": {fault: (*rig).DropSlot, between: func(r *rig) {
			r.Relay("-slot.recover=false", "-slot.create", "-snapshot.mode", "no_data").MustEnd(r.t, exitOperator, reusedReason)
		}},
		"recreated slot without recovery": {fault: replaceSlot, between: func(r *rig) {
			r.awaitIdleSlot()
			r.Relay("-slot.recover=false").MustEnd(r.t, exitOperator)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startWithOldRows(t, tt.config)
			r.stopRelay()
			r.reusePositions()
			tt.fault(r)
			r.refuse(tt.args...)
			r.Exec(raiseSQL)
			if tt.between != nil {
				tt.between(r)
			}
			r.awaitIdleSlot()
			r.Relay(append(tt.args, "-check")...).MustEnd(t, exitOperator, "PERFORM setval")
			r.refuse(tt.args...)
			r.repairAndDeliver(tt.args...)
		})
	}
}

func TestRefusalOfLeaderAndStandbyOutlastsARaisedSequence(t *testing.T) {
	t.Parallel()
	r := startWithOldRows(t, deployment.Config{})
	standby := r.Relay().Listening(t)
	standby.AwaitStatus(t, "it is a standby", func(s proctest.Status) bool { return s.State == "waiting_for_slot" })
	r.Outage(func() {
		r.reusePositions()
		r.DropSlot()
	})
	r.relay.MustEnd(t, exitOperator, reusedReason)
	standby.MustEnd(t, exitOperator, reusedReason)
	r.Exec(raiseSQL)
	r.refuse()
	r.repairAndDeliver()
}

// The row of the second outbox bypasses the stream, which starts the recovery.
func TestRefusalDuringAStreamOutlastsARaisedSequence(t *testing.T) {
	t.Parallel()
	r := startWithOldRows(t, deployment.Config{Schemas: []string{"public", "billing"}})
	r.Exec(`BEGIN; ALTER PUBLICATION outbox_relay DROP TABLE public.outbox, billing.outbox;
		SELECT setval('public.outbox_position_seq', 1); ` + r.InsertSQL() + `;
		INSERT INTO billing.outbox (aggregatetype, aggregateid, type, payload)
		VALUES ('` + r.AggregateType("billing") + `', 'key', 'Changed', '{"version": 1}');
		ALTER PUBLICATION outbox_relay ADD TABLE public.outbox, billing.outbox; COMMIT`)
	r.relay.MustEnd(t, exitOperator, reusedReason)
	r.Exec(raiseSQL)
	r.refuse()
	r.repairAndDeliver()
}

// A recovery checks a locked table only when it begins to poll it.
func TestRefusalOfALockedTableOutlastsARaisedSequence(t *testing.T) {
	t.Parallel()
	r := startWithOldRows(t, deployment.Config{Schemas: []string{"public", "billing"}})
	r.stopRelay()
	r.reusePositions()
	r.DropSlot()
	holder := r.Connect()
	_, err := holder.Exec(r.Context(), `BEGIN; LOCK public.outbox`)
	r.must(err)
	r.restart()
	r.Await(`SELECT bool_and(mode = 'polling' AND owner IS NOT NULL) FROM outbox_relay`)
	_, err = holder.Exec(r.Context(), `COMMIT`)
	r.must(err)
	r.relay.MustEnd(t, exitOperator, reusedReason)
	r.Exec(raiseSQL)
	r.refuse()
	r.repairAndDeliver()
}

// refuseAfterLostSlot leaves unsent rows, no slot, and a sequence that no longer reveals those rows.
func refuseAfterLostSlot(t *testing.T, config deployment.Config) *rig {
	t.Helper()
	r := startWithOldRows(t, config)
	r.stopRelay()
	r.reusePositions()
	r.DropSlot()
	r.refuse()
	r.Exec(raiseSQL)
	return r
}

// The snapshot that a relay without slot recovery advises sends every row, and ends the halt.
func TestManualRecoveryEndsARefusal(t *testing.T) {
	t.Parallel()
	r := refuseAfterLostSlot(t, deployment.Config{})
	manual := r.Relay("-slot.recover=false")
	manual.MustEnd(t, exitOperator)
	r.relay = r.Relay(append(printed.Options(t, manual.LastError(t)), "-slot.recover=false")...).Streaming(t)
	r.Await(`SELECT lease_until < 'infinity' AND checkpoint_at IS NULL FROM outbox_relay`)
	r.stopRelay()
	r.restart()
	r.requireComplete()
}

// refuseBesideIntactSlot leaves rows that have bypassed a healthy slot, and a sequence that no longer reveals them.
func refuseBesideIntactSlot(t *testing.T) *rig {
	t.Helper()
	r := startWithOldRows(t, deployment.Config{})
	r.stopRelay()
	r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
	r.reusePositions()
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE outbox`)
	r.refuse()
	r.Exec(raiseSQL)
	r.awaitIdleSlot()
	return r
}

// A stream without slot recovery would remove the only record of the unsent rows.
func TestRefusalOutlastsAStartWithoutRecovery(t *testing.T) {
	t.Parallel()
	const withoutRecovery = "-slot.recover=false"
	recoverManually := func(r *rig, options ...string) {
		r.relay = r.Relay(append(options, withoutRecovery)...).Streaming(r.t)
		r.requireComplete()
		r.stopRelay()
		r.relay = r.Relay(withoutRecovery).Streaming(r.t)
	}
	for name, resolve := range map[string]func(r *rig, advice string){
		"printed snapshot":                     func(r *rig, advice string) { recoverManually(r, printed.Options(r.t, advice)...) },
		"manual's snapshot for a healthy slot": func(r *rig, _ string) { recoverManually(r, "-snapshot.mode", "always") },
		"slot recovery": func(r *rig, _ string) {
			r.refuse()
			r.repairAndDeliver()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := refuseBesideIntactSlot(t)
			r.Relay(withoutRecovery, "-check").MustEnd(t, exitOperator, reusedReason)
			refused := r.Relay(withoutRecovery)
			refused.MustEnd(t, exitOperator, reusedReason)
			r.awaitIdleSlot()
			resolve(r, refused.LastError(t))
		})
	}
}

// A snapshot of the other tables would end the halt without sending the rows.
func TestRefusalOutlastsASnapshotWithoutItsTable(t *testing.T) {
	t.Parallel()
	r := refuseAfterLostSlot(t, deployment.Config{Schemas: []string{"public", "billing"}})
	r.Relay("-slot.recover=false", "-table.include.list", "billing.outbox", "-snapshot.mode", "when_needed").
		MustEnd(t, exitOperator, "Add public.outbox to -table.include.list")

	listed := []string{"-slot.recover=false", "-table.include.list", "billing.outbox,public.outbox"}
	refused := r.Relay(listed...)
	refused.MustEnd(t, exitOperator)
	r.relay = r.Relay(append(listed, printed.Options(t, refused.LastError(t))...)...).Streaming(t)
	r.requireComplete()
}

// A relay streams while it cannot read the progress table, and must judge the record before it overwrites it.
func TestRefusalOutlastsAStartWithoutRecoveryDuringALock(t *testing.T) {
	t.Parallel()
	r := refuseBesideIntactSlot(t)
	holder := r.Connect()
	_, err := holder.Exec(r.Context(), `BEGIN; LOCK outbox_relay`)
	r.must(err)
	r.relay = r.Relay("-slot.recover=false").Streaming(t)
	_, err = holder.Exec(r.Context(), `COMMIT`)
	r.must(err)
	r.relay.MustEnd(t, exitOperator, reusedReason)
	r.refuse()
	r.repairAndDeliver()
}

// The trigger rejects the stream's writes, so the progress row stays as the switch to replication has left it.
func TestRefusalBeforeTheFirstCheckpointOfAStream(t *testing.T) {
	t.Parallel()
	r := startWithOldRows(t, deployment.Config{})
	r.stopRelay()
	r.DropSlot()
	r.Exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'rejected'; END $$;
		CREATE TRIGGER reject BEFORE UPDATE ON outbox_relay FOR EACH ROW
			WHEN (OLD.mode = 'replication' AND NEW.mode = 'replication' AND OLD.owner IS NULL) EXECUTE FUNCTION reject()`)
	r.restart()
	r.Await(`SELECT mode = 'replication' AND owner IS NULL FROM outbox_relay`)
	r.stopRelay()
	r.Exec(`DROP TRIGGER reject ON outbox_relay`)

	r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
	r.reusePositions()
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE outbox`)
	r.refuse()
	r.repairAndDeliver()
}

// The change is over before the relay can see an unpublished table.
func TestRefusalAfterAPublicationGapUnderAStream(t *testing.T) {
	t.Parallel()
	for name, seenFirst := range map[string]bool{"the sequence is set back in the gap": false, "the relay has reported the sequence": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startWithOldRows(t, deployment.Config{})
			setBackSQL := `SELECT setval('public.outbox_position_seq', 1);`
			if seenFirst {
				r.Exec(setBackSQL)
				r.awaitLog(0, "was set back")
				setBackSQL = ""
			}
			r.Exec(`BEGIN; ALTER PUBLICATION outbox_relay DROP TABLE outbox;` + setBackSQL + r.InsertSQL() + `;
				ALTER PUBLICATION outbox_relay ADD TABLE outbox; COMMIT`)
			r.relay.MustEnd(t, exitOperator, reusedReason)
			r.repairAndDeliver()
		})
	}
}

// The migration's lock delays the relay's next look at the table, so it sees the new publication before the raised sequence.
func TestRefusalWhenOneMigrationRaisesTheSequenceAndChangesThePublication(t *testing.T) {
	t.Parallel()
	const waitingSQL = `EXISTS (SELECT FROM pg_locks WHERE relation = 'outbox'::regclass AND NOT granted)`
	r := startWithOldRows(t, deployment.Config{})
	r.reusePositions()
	r.awaitLog(0, "was set back")
	r.AwaitDelivery()
	r.SetKafkaDown(true)
	r.insert(10)

	migration := r.Connect()
	_, err := migration.Exec(r.Context(), `BEGIN; LOCK outbox; SELECT nextval('outbox_position_seq')`)
	r.must(err)
	r.Await(`SELECT ` + waitingSQL)
	r.Await(`SELECT NOT ` + waitingSQL)
	_, err = migration.Exec(r.Context(), raiseSQL+`; ALTER PUBLICATION outbox_relay SET (publish = 'insert, truncate'); COMMIT`)
	r.must(err)
	r.Await(`SELECT lease_until = 'infinity' FROM outbox_relay`)
	r.SetKafkaDown(false)
	r.relay.MustEnd(t, exitOperator, reusedReason)
	r.repairAndDeliver()
}
