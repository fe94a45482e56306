package setup_test

import "testing"

// The old table's progress row, which has the only checkpoint, is removed before the relay has seen the new one.
func TestRowsOfAReplacementTableAreSentWithoutTheOldProgress(t *testing.T) {
	t.Parallel()
	const lastUnpublished = 5
	for name, last := range map[string]int{"idle": lastUnpublished, "with later events": lastUnpublished + 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), "", "table.include.list=public.outbox,public.outbox_old.*")
			d.setUp("", 0)
			running := d.startUntilStreaming()
			d.write("outbox", 1, 3)
			d.await("the rows are delivered", `SELECT FROM outbox_relay WHERE done = 3 AND mode = 'replication'`)
			running.Stop(t)

			d.asAdmin(`ALTER TABLE outbox RENAME TO outbox_old; CREATE TABLE outbox (LIKE outbox_old INCLUDING ALL)`)
			d.write("outbox", 4, lastUnpublished)
			d.setUp("", 0)
			d.asAdmin(`DELETE FROM outbox_relay WHERE outbox = 'outbox_old'::regclass; DROP TABLE outbox_old`)
			d.write("outbox", lastUnpublished+1, last)
			d.start(d.command)
			d.awaitEvents(1, last)
		})
	}
}
