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
	const reuse = `INSERT INTO outbox (aggregatetype, aggregateid, type) SELECT 'order', '1', 'Placed' FROM generate_series(1, 9);
		UPDATE outbox_relay SET done = 9; ALTER SEQUENCE outbox_position_seq RESTART`
	for name, tt := range map[string]struct {
		damage, lock, check, level string
		code                       int
	}{
		"old progress table": {"ALTER TABLE outbox_relay DROP skipped", "SELECT FROM outbox_relay", "progress", "warning", 0},
		"unlogged child":     {"CREATE UNLOGGED TABLE child () INHERITS (outbox)", "SELECT FROM child", "table", "error", 2},
		"cached sequence":    {"ALTER SEQUENCE outbox_position_seq CACHE 9", "SELECT pg_sequence_last_value('outbox_position_seq')", "polling", "error", 2},
		"reused positions":   {reuse, "LOCK outbox IN ROW EXCLUSIVE MODE", "polling", "error", 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, newest(t), "")
			d.setUp("", 0)
			if tt.check == "table" {
				d.startUntilStreaming().Stop(t)
			} else {
				d.configure("mode=polling")
			}
			d.asAdmin(tt.damage)
			sql := d.find(d.check(d.command, tt.code), tt.check, tt.level).Repair
			holder := d.db.Connect(t)
			if _, err := holder.Exec(t.Context(), "BEGIN; "+tt.lock); err != nil {
				t.Fatal(err)
			}
			if _, err := d.db.Connect(t).Exec(wait.Context(t, timeout), sql); err == nil || !strings.Contains(err.Error(), "lock timeout") {
				t.Fatalf("%s: got %v, want a lock timeout", sql, err)
			}
			if _, err := holder.Exec(t.Context(), "COMMIT"); err != nil {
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
	resend := regexp.MustCompile(`-resend '[^']*'`).FindString(out)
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

func TestCheckWarnsAboutACascadeOnAPartition(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), `CREATE TABLE outbox (id uuid, `+columns+`) PARTITION BY LIST (aggregatetype); CREATE TABLE orders (id text PRIMARY KEY);
		CREATE TABLE outbox_orders PARTITION OF outbox (FOREIGN KEY (aggregateid) REFERENCES orders ON DELETE CASCADE) DEFAULT`, "mode=polling")
	d.setUp("", 0)
	d.exec(d.find(d.check(d.command, 0), "hazard", "warning").Repair)
	d.mustLack(d.check(d.command, 0), "hazard")
}

func TestListedPartitionIsNotIgnoredByPolling(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), `CREATE TABLE events (id uuid, `+columns+`) PARTITION BY LIST (aggregatetype);
		CREATE TABLE events_rest PARTITION OF events DEFAULT`, "mode=polling", "table.include.list=public.outbox")
	d.setUp("", 0)
	if f := d.find(d.check(d.command+" -table.include.list public.outbox,public.events_rest", 2), "polling", "error"); !strings.Contains(f.Message, "public.events_rest is a partition") {
		t.Errorf("got %+v", f)
	}
	const withParent = " -table.include.list 'public.outbox,public.events.*'"
	d.setUp(withParent, 0)
	d.check(d.command+withParent, 0)
}
