package deadletters_test

import "testing"

func TestRecoveryNamesADiscardedDeadLetterAsACause(t *testing.T) {
	t.Parallel()
	for name, sql := range map[string]string{
		"discarded":              `DELETE FROM outbox WHERE position = 3`,
		"discarded and repaired": `DELETE FROM outbox WHERE position = 3; UPDATE outbox SET payload = '{"version": 1}' WHERE position = 2`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, replication)
			relay := r.start()
			r.insert(tooLarge)
			r.insert(tooLarge)
			r.awaitStored()
			relay.Stop(t)
			r.Exec(sql)
			r.DropSlot()
			r.insert(small)
			r.Relay().MustEnd(t, exitIntervention, "discarded dead letter")
		})
	}
}
