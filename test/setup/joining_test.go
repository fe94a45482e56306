package setup_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// runPrintedSQL executes the statements in a command's output.
func (r *rig) runPrintedSQL(out string) {
	r.t.Helper()
	r.exec(strings.Join(printed.Read(r.t, out).All(printed.Statement), "\n"))
}

func TestSetupFailsUntilTheRowsOfAnAddedTableCanBeSent(t *testing.T) {
	t.Parallel()
	const publish = `; ALTER PUBLICATION outbox_relay ADD TABLE added`
	for name, damage := range map[string]string{
		"hidden progress":          `ALTER TABLE outbox_relay ENABLE ROW LEVEL SECURITY`,
		"its position":             `ALTER TABLE added ALTER position SET CACHE 20 RESTART 100` + publish,
		"another table's position": `ALTER TABLE outbox ALTER position SET CACHE 20`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), "", "table.include.list=public.outbox,public.add.*")
			d.setUp("", 0)
			d.startUntilStreaming().Stop(t)
			d.asAdmin(`CREATE TABLE added (LIKE outbox INCLUDING ALL); ` + damage)
			d.write("added", 1, 2)
			const blocked = "the existing rows of a new outbox cannot be sent"
			d.setUp("", 2, blocked)
			d.runPrintedSQL(d.setUp("", 2, blocked)) // a retry alone must not succeed
			d.setUp("", 0)
			d.write("added", 3, 4)
			d.start(d.command)
			d.awaitEvents(1, 4)
		})
	}
}

const duplicateHazard = "copied from another outbox, or sent by another relay, become duplicates"

func TestSetupWarnsAboutEveryJoiningTableWithRows(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), "", "mode="+mode, "table.include.list=public.outbox,public.clone.*")
			d.setUp("", 0)
			d.write("outbox", 1, 3)
			d.asAdmin(`CREATE TABLE clone_empty (LIKE outbox INCLUDING ALL); CREATE TABLE clone_full (LIKE outbox INCLUDING ALL);
				INSERT INTO clone_full OVERRIDING USER VALUE SELECT * FROM outbox`)
			out := d.setUp("", 0, "public.clone_full already has 3 rows") + d.setUp("", 0)
			if n := strings.Count(out, duplicateHazard); n != 1 {
				t.Errorf("%d warnings, want none for the empty table or the repeated setup:\n%s", n, out)
			}
		})
	}
}

func TestWarningsAboutAReplacementTableWithRows(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), "", "mode="+mode)
			d.setUp("", 0)
			running := d.start(d.command)
			d.await("the mode is in effect", `SELECT FROM outbox_relay WHERE mode = '`+mode+`'`)
			d.write("outbox", 1, 3)
			d.await("the rows are delivered", `SELECT FROM outbox_relay WHERE done = 3`)
			d.asAdmin(`ALTER TABLE outbox RENAME TO previous; CREATE TABLE outbox (LIKE previous INCLUDING ALL);
				INSERT INTO outbox OVERRIDING SYSTEM VALUE SELECT * FROM previous; DROP TABLE previous`)
			wait.Until(t, timeout, "the relay asks for the setup, with the warning", func(context.Context) error {
				if log := running.Stderr(); !strings.Contains(log, duplicateHazard) {
					return fmt.Errorf("its log is %s", log)
				}
				return nil
			})
			d.setUp("", 0, "public.outbox already has 3 rows", duplicateHazard)
		})
	}
}
