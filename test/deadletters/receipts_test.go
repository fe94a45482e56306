package deadletters_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// newCrashedRig has a dead letter and an event that are committed in Kafka, but not in PostgreSQL's progress.
// Restoring the progress row and the slot has the effect of a crash between the two.
func newCrashedRig(t *testing.T, mode string) (_ *rig, dead int64) {
	t.Helper()
	r := newRigWith(t, mode, deployment.Recommended, deployment.Config{Options: []string{"transactional.id=" + kafkatest.UniquePrefix(t) + "relay"}})
	r.start().Stop(t)
	r.Exec(`SELECT pg_copy_logical_replication_slot(slot_name, 'saved') FROM pg_replication_slots`)
	r.Exec(`CREATE TABLE audit.saved AS TABLE outbox_relay`)
	dead = r.insert(tooLarge)
	r.start().Stop(t)

	r.Exec(`DELETE FROM outbox_relay; INSERT INTO outbox_relay TABLE audit.saved`)
	if mode == replication {
		r.DropSlot()
		r.Exec(`SELECT pg_copy_logical_replication_slot('saved', 'outbox_relay')`)
	}
	r.requireListed()
	return r, dead
}

func (r *rig) requireSkipped(relay *proctest.Relay) {
	r.t.Helper()
	r.awaitStored()
	if got := r.metric(relay, "outbox_relay_dead_letters_total"); got != "" {
		r.t.Errorf("%s dead letters were sent again", got)
	}
}

func TestDeadLetterThatItsReceiptSkipsIsOpen(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r, dead := newCrashedRig(t, mode)
		r.requireSkipped(r.start())
		r.requireListed(dead)
	})
}

// A torn transaction commits only its first records. A receipt among them must not pass a dead letter off as delivered.
func TestDeadLettersDirectlyPrecedeTheirReceipt(t *testing.T) {
	t.Parallel()
	id := kafkatest.UniquePrefix(t) + "relay"
	r := newRigWith(t, polling, deployment.Recommended, deployment.Config{Options: []string{"transactional.id=" + id}})
	r.insert(tooLarge)
	r.start()
	r.insert(small)
	listsDead := func(record *kgo.Record) bool { return record.Value[0] == 'D' }
	records := kafkatest.Read(t, []string{kafkatest.Shared(t).Bootstrap()}, func(read []*kgo.Record) bool {
		return len(read) > 1 && slices.ContainsFunc(read[:len(read)-1], listsDead)
	}, id+".receipts")
	i := slices.IndexFunc(records, listsDead)
	if !bytes.Contains(records[i+1].Value, records[i].Value[1:]) {
		t.Error("the record after the dead letter's fingerprint is not its receipt")
	}
}
