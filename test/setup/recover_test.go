package setup_test

import (
	"context"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestCheckPredictsThatRecoveryFails(t *testing.T) {
	t.Parallel()
	r := newRig(t, defaultOutbox+`; CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert')`)
	command := r.command + " -slot.recover"
	r.mustShell(command + ` -print-ddl | psql "$ADMIN_URL" -v ON_ERROR_STOP=1`)

	// Without a slot or a checkpoint, the advice is a snapshot mode that -slot.recover rejects.
	if advice := r.find(r.check(command, 3), "slot", "error").Repair; !strings.Contains(advice, "-slot.recover=false -snapshot.mode when_needed") {
		t.Errorf("the advice keeps -slot.recover: %s", advice)
	}

	running := r.start(command + " -slot.create")
	r.insert("outbox", 1, 3)
	conn := r.db.Connect(t)
	wait.Until(t, timeout, "the checkpoint covers the rows", func(ctx context.Context) error {
		return conn.QueryRow(ctx, `SELECT FROM outbox_relay WHERE done = 3 AND NOT fresh`).Scan()
	})
	running.Stop(t)
	wait.Until(t, timeout, "the slot is dropped", func(ctx context.Context) error {
		_, err := conn.Exec(ctx, `SELECT pg_drop_replication_slot(current_database())`)
		return err
	})
	r.insert("outbox", 4, 6)
	r.exec(`DELETE FROM outbox`)
	r.exec(`SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
	r.find(r.check(command, 3), "failover", "error")
}

func TestRecoveryIsOnAfterASwitchFromPolling(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "")
	d.setUp("-mode polling", 0)
	poller := d.start(d.command + " -mode polling")
	d.setUp("", 0)
	d.write("outbox", 1, 2) // the poller stores its progress after the second setup
	d.awaitEvents(1, 2)
	poller.Stop(t)

	running := d.startUntilStreaming()
	d.write("outbox", 3, 4)
	d.awaitEvents(1, 4)
	running.Stop(t)
	d.dropSlot()
	d.write("outbox", 5, 6)
	d.start(d.command).Await(t, 0, "slot recovery complete")
	d.awaitEvents(1, 6)
}
