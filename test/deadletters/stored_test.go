package deadletters_test

import (
	"strconv"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const numberedTable = `CREATE TABLE outbox (` + deployment.Columns + `, position bigserial UNIQUE, PRIMARY KEY (id))`

func TestDeadLettersSurviveRecoverySetupAndModeSwitches(t *testing.T) {
	t.Parallel()
	r := newRig(t, replication)
	relay := r.start()
	dead := []int64{r.insert(tooLarge)}
	r.awaitStored()
	for _, change := range []func(){
		r.DropSlot,
		func() { r.SetUp() },
		func() { r.mode = polling },
		func() { r.mode = replication },
	} {
		relay.Stop(t)
		dead = append(dead, r.insert(tooLarge))
		change()
		relay = r.start()
		r.requireListed(dead...)
	}
}

// newUnsentRig has a table whose rows predate the setup. The second is too large.
func newUnsentRig(t *testing.T, mode string, options ...string) (_ *rig, dead int64) {
	t.Helper()
	r := newRigWith(t, mode, deployment.New, deployment.Config{Table: numberedTable, Options: options})
	r.Exec(`SELECT setval('outbox_position_seq', 1000)`) // so that a row's number in the snapshot is not its position
	r.insert(small)
	dead = r.insert(tooLarge)
	r.insert(small)
	r.ApplyDDL()
	return r, dead
}

func TestDeadLetterOfASnapshotIsOpen(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r, dead := newUnsentRig(t, mode, "slot.recover=true", "snapshot.mode=initial")
		r.start("-slot.create=" + strconv.FormatBool(mode == replication))
		r.requireListed(dead)
	})
}

// The relay exits after the snapshot, as if it had crashed before its first checkpoint.
func TestDeadLetterOfASnapshotIsStoredWithoutACheckpoint(t *testing.T) {
	t.Parallel()
	r, dead := newUnsentRig(t, replication, "slot.recover=true")
	r.Relay("-slot.recover=false", "-slot.create", "-snapshot.mode=initial_only").MustEnd(t, 0)
	r.requireListed(dead)
}

// The first checkpoint waits for open writers, and takes the earlier rows on trust. The slot moves on meanwhile.
func TestDeadLetterBeforeTheFirstCheckpointSurvivesACrash(t *testing.T) {
	t.Parallel()
	r := newRigWith(t, replication, deployment.New, deployment.Config{Table: numberedTable, Options: []string{"slot.recover=true"}})
	r.CreateSlot()
	r.ApplyDDL()
	writer := r.Connect()
	if _, err := writer.Exec(t.Context(), "BEGIN; "+r.InsertSQL()); err != nil {
		t.Fatal(err)
	}
	relay := r.Relay("-snapshot.mode=no_data").Streaming(t) // otherwise the start itself waits for the writer
	dead := r.insert(tooLarge)
	deployment.DB(r.Server).AwaitConfirmed(t, "outbox_relay", nil)
	relay.Kill(t)
	if deployment.Query[bool](r.Deployment, `SELECT bool_or(checkpoint_at IS NOT NULL) FROM outbox_relay`) {
		t.Fatal("the open writer did not delay the first checkpoint")
	}
	if _, err := writer.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	r.start()
	r.requireListed(dead)
}

// The positions have 18 digits, and delivered events separate the dead letters, so the state is as large as it gets.
func TestFloodOfDeadLettersKeepsEventsFlowingAndTheStateSmall(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRigWith(t, mode, deployment.Recommended, deployment.Config{
			Table:   numberedTable + `; SELECT setval('outbox_position_seq', 1e17::int8)`,
			Options: []string{"slot.recover=true"},
		})
		relay := r.start(raisedLimit)
		for range 10 {
			r.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
				SELECT gen_random_uuid(), CASE n % 101 WHEN 0 THEN $1 ELSE 'not a topic' END, gen_random_uuid(), 'Changed', '{"version": 1}'
				FROM generate_series(1, 10100) n`, r.AggregateType("public"))
			r.awaitStored()
		}
		r.RequireDelivered()
		const want = 100_000
		if got := deployment.Query[int](r.Deployment, `SELECT count(*) FROM outbox WHERE aggregatetype = 'not a topic' AND position <@ `+listedSQL); got != want {
			t.Errorf("%d dead letters are open, want %d", got, want)
		}
		size := deployment.Query[int](r.Deployment, `SELECT max(octet_length(state::text)) FROM outbox_relay`)
		t.Logf("the state has %d bytes", size)
		if size >= 10_000 {
			t.Error("the state is not below 10 kB")
		}
		r.awaitMetric(relay, openMetric, "100000")
	})
}
