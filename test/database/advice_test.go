package database_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// repairOf returns the first repair of -check that contains a phrase.
func (r *rig) repairOf(t *testing.T, phrase string, args ...string) string {
	t.Helper()
	check := r.launch(t, append(args, "-check")...)
	check.AwaitEnd(t, patience)
	for _, step := range printed.Read(t, check.Stdout()).Steps {
		if sql := strings.Join(step.All(printed.Statement), "\n"); strings.Contains(sql, phrase) {
			return sql
		}
	}
	t.Fatalf("no repair with %s in:\n%s", phrase, check.Stdout())
	return ""
}

func TestPublishingAPartitionKeepsTheOtherOutboxes(t *testing.T) {
	t.Parallel()
	for name, published := range map[string]string{"parent unpublished": "outbox", "parent published": "outbox, parent"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, outboxTable, `CREATE TABLE parent (LIKE outbox) PARTITION BY LIST (aggregatetype); CREATE TABLE part PARTITION OF parent DEFAULT`,
				`CREATE PUBLICATION outbox_relay FOR TABLE `+published+` WITH (publish = 'insert', publish_via_partition_root = true)`,
				`SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
			const list = "-table.include.list=public.outbox,public.part"
			r.db.Exec(t, r.repairOf(t, "ALTER PUBLICATION", list))
			r.insert(t, "r1")
			r.insertInto(t, "parent", "r2")
			r.stream(t, list)
			r.requireRecords(t, "r1", "r2")
		})
	}
}

func TestRowsOfARecreatedOutboxWithoutAPositionAreFound(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	p := r.stream(t)
	r.db.Exec(t, `DROP TABLE outbox; `+outboxTable)
	r.insert(t, "r1")
	p.mustTurnRed(t, "-verify true")
	r.db.Exec(t, r.repairOf(t, "ADD TABLE"))
	r.awaitConfirmed(t)
	audit := r.launch(t, "-verify=true")
	audit.MustEnd(t, exitHuman, "1 missing")
	resendAsAdvised(t, audit)
	r.requireRecords(t, "r1")
}
