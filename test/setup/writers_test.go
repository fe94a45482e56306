package setup_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// A statement that waits for a table lock makes every later statement on that table wait behind it.
func TestRepairsDoNotQueueForALock(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		damage, check, level, locked string
		code                         int
	}{
		"old progress table": {"ALTER TABLE outbox_relay DROP skipped", "progress", "warning", "outbox_relay", 0},
		"unlogged child":     {"CREATE UNLOGGED TABLE child () INHERITS (outbox)", "table", "error", "child", 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), "")
			d.setUp("", 0)
			if tt.check == "progress" {
				d.configure("mode=polling")
			} else {
				d.startUntilStreaming().Stop(t)
			}
			d.asAdmin(tt.damage)
			sql := d.find(d.check(d.command, tt.code), tt.check, tt.level).Repair
			dump := d.db.Connect(t)
			if _, err := dump.Exec(t.Context(), "BEGIN; SELECT FROM "+tt.locked); err != nil {
				t.Fatal(err)
			}
			if _, err := d.db.Connect(t).Exec(wait.Context(t, timeout), sql); err == nil || !strings.Contains(err.Error(), "lock timeout") {
				t.Fatalf("%s: got %v, want a lock timeout", sql, err)
			}
			if _, err := dump.Exec(t.Context(), "COMMIT"); err != nil {
				t.Fatal(err)
			}
			d.exec(sql)
			if tt.check == "table" {
				d.repair(d.check(d.command, 2), "publication")
			}
			d.mustLack(d.check(d.command, 0), tt.check, "other_table")
		})
	}
}

func TestScriptWarnsAboutTheNewColumnAndTheRowsOfADroppedSchema(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), debeziumOutbox, "slot.recover=true")
	d.setUp("", 0)
	d.startUntilStreaming().Stop(t)
	d.exec("DROP SCHEMA public CASCADE; CREATE SCHEMA public; " + debeziumOutbox)
	d.write("outbox", 1, 10)
	out := d.mustShell(d.command + " -print-ddl" + toPSQL)
	resend := regexp.MustCompile(`-resend '.*'`).FindString(out)
	if !strings.Contains(out, "RETURNING *") || !strings.Contains(out, "10 existing rows") || resend == "" {
		t.Fatalf("want warnings about the column and the rows:\n%s", out)
	}
	d.mustShell(d.command + " " + resend + " -resend.confirm")
	d.awaitEvents(1, 10)
}

func TestSetupTreatsAChildOfSeveralParentsAsPartOfTheOutbox(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), debeziumOutbox+"; CREATE TABLE audited (author text); CREATE TABLE outbox_2027 () INHERITS (audited, outbox)",
		"mode=polling", "table.include.list=public.outbox(_[0-9]+)?")
	d.setUp("", 0)
	d.check(d.command, 0)
	d.write("outbox_2027", 1, 2)
	d.start(d.command)
	d.awaitEvents(1, 2)
}
