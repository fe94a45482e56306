package deleting_test

import (
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// pollBesideFirstSlot holds a first start between the creation of its slot and the switch to the stream.
// It returns a function that lets the switch happen.
func (r *rig) pollBesideFirstSlot() (release func()) {
	r.t.Helper()
	r.CreateSlot()
	r.Exec(`ALTER ROLE outbox_relay NOREPLICATION`)
	r.relay = r.Relay().Streaming(r.t)
	return func() { r.Exec(`ALTER ROLE outbox_relay REPLICATION`) }
}

// awaitPolled waits until polling has passed, and stored, every position that was drawn so far.
func (r *rig) awaitPolled() {
	r.t.Helper()
	drawn := deployment.Query[int64](r.Deployment, `SELECT last_value FROM outbox_position_seq`)
	r.Await(`SELECT mode = 'polling' AND least(done, gap_lo[1] - 1) >= $1 FROM outbox_relay`, drawn)
}

func TestFirstStartSendsTheDeletedRowsThatItsSlotHolds(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restarts ", restarts), func(t *testing.T) {
			t.Parallel()
			r := setUp(t, true)
			release := r.pollBesideFirstSlot()
			r.StartWriting()
			r.awaitPolled()
			if restarts {
				r.relay.Kill(t)
				r.relay = r.Relay().Listening(t)
			}
			release()
			r.relay.AwaitSlot(t)
			if err := r.Judge().ExactlyOnce(); err != nil {
				t.Error(err)
			}
		})
	}
}

// The cursor remembers only 256 ranges of positions without a row, and covers the older ones.
func TestFirstStartSendsMoreDeletedRowsThanItsCursorRemembers(t *testing.T) {
	t.Parallel()
	r := setUp(t, false)
	release := r.pollBesideFirstSlot()
	r.Exec(fmt.Sprintf(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), '%s', n, 'Changed', '{"version": 1}' FROM generate_series(1, 600) n;
		DELETE FROM outbox WHERE position %% 2 = 0`, r.AggregateType("public")))
	r.awaitPolled()
	release()
	r.relay.AwaitSlot(t)
	r.RequireDelivered()
}

func TestFirstStartDuplicatesNoRowThatIsKept(t *testing.T) {
	t.Parallel()
	r := setUp(t, false)
	release := r.pollBesideFirstSlot()
	r.StartWriting()
	r.awaitPolled()
	release()
	r.relay.AwaitSlot(t)
	if err := r.Judge().ExactlyOnce(); err != nil {
		t.Error(err)
	}
}
