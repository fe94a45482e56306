package database_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

func TestDecodesAtWALLevelReplica(t *testing.T) {
	t.Parallel()
	replica := map[string]string{"wal_level": "replica"}
	server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 19), Settings: replica})
	r := newRigOn(t, server, outboxTable, `CREATE PUBLICATION outbox_relay FOR TABLE outbox`)
	standby := standbyOf(t, server, replica)
	onStandby := &rig{db: r.db, dsn: standby.DSN(r.db.Name) + "&target_session_attrs=standby", bootstrap: r.bootstrap}

	onStandby.launch(t, "-slot.create").MustEnd(t, exitConfig, "effective_wal_level is replica", "Restart the primary")
	r.launch(t, "-slot.create", "-check").MustEnd(t, 0, "creating the slot raises effective_wal_level")

	r.stream(t, "-slot.create").Stop(t)
	r.insert(t, "r1")
	r.launch(t, "-check").MustEnd(t, 0, "replica; effective_wal_level is logical")
	awaitCaughtUp(t, server, standby)
	onStandby.launch(t, "-slot.create", "-snapshot.mode", "no_data", "-check").MustEnd(t, 0, "effective_wal_level is logical")
	p := r.stream(t)
	r.records(t, "r1")
	p.Stop(t)

	// Without a slot, the server falls back to replica, and the next slot raises it again.
	r.dropSlot(t)
	awaitTrue(t, r.db.DSN, "logical decoding is off", `SELECT current_setting('effective_wal_level') = 'replica'`)
	r.insert(t, "r2")
	r.launch(t).MustEnd(t, exitHuman, "does not exist")
	p = r.stream(t, "-snapshot.mode", "when_needed")
	r.insert(t, "r3")
	r.records(t, "r2", "r3")
	p.Stop(t)
}

// The advice must publish the outbox again, and change nothing else about the publication.
func TestOutboxExcludedByExcept(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name      string
		ddl       []string
		scope     string
		remaining string
	}{
		{name: "only the outbox", ddl: []string{outboxTable}, scope: `ALL TABLES EXCEPT (TABLE outbox)`},
		{
			name: "with other tables and sequences",
			ddl: []string{partitionedTable, `CREATE TABLE outbox_1 PARTITION OF outbox DEFAULT`,
				`CREATE TABLE "Audit" ()`, `CREATE TABLE audit_child () INHERITS ("Audit")`, `CREATE TABLE secrets (id int) PARTITION BY LIST (id)`},
			scope:     `ALL TABLES EXCEPT (TABLE ONLY "Audit", TABLE outbox, TABLE secrets), ALL SEQUENCES`,
			remaining: `"Audit" secrets sequences`,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			r := newRigOn(t, pgtest.SharedSince(t, 19), test.ddl...)
			r.db.Exec(t, `CREATE PUBLICATION outbox_relay FOR ALL TABLES WITH (publish = 'insert', publish_via_partition_root)`)
			p := r.stream(t, "-slot.create")
			r.db.Exec(t, `ALTER PUBLICATION outbox_relay SET `+test.scope)
			p.mustTurnRed(t, "with EXCEPT")
			r.launch(t, "-check").MustEnd(t, exitConfig, "with EXCEPT", "SET ALL TABLES")

			advice, _ := procs.LineField(p.Await(t, 0, "new rows may not be relayed").Text, "error")
			execAt(t, r.db.DSN, printed.SQL(t, advice))
			p.AwaitReady(t)
			r.insert(t, "r1")
			r.records(t, "r1")
			remaining := scalar[string](t, r.db.DSN, `SELECT concat_ws(' ',
				(SELECT string_agg(prrelid::regclass::text, ' ' ORDER BY prrelid) FROM pg_publication_rel WHERE prexcept),
				(SELECT 'sequences' FROM pg_publication WHERE puballsequences))`)
			if remaining != test.remaining {
				t.Errorf("after %s\nthe publication keeps %q, want %q", advice, remaining, test.remaining)
			}
			p.Stop(t)
		})
	}
}

// The stream omits the rows, and the catalog keeps no trace of that.
func TestRecoverySendsRowsHiddenByExcept(t *testing.T) {
	t.Parallel()
	r := newRigOn(t, pgtest.SharedSince(t, 19), outboxTable, `CREATE PUBLICATION outbox_relay FOR ALL TABLES WITH (publish = 'insert')`)
	r.launch(t, "-setup", "-slot.recover", "-slot.create").MustEnd(t, 0)
	p := r.stream(t, "-slot.create")
	r.insert(t, "r1")
	awaitTrue(t, r.db.DSN, "the first row is checkpointed", `SELECT max(done) = (SELECT max(position) FROM outbox) FROM outbox_relay`)
	r.launchPruner(t, "-once").MustEnd(t, 0)
	p.Stop(t)

	r.db.Exec(t, `ALTER PUBLICATION outbox_relay SET ALL TABLES EXCEPT (TABLE outbox)`)
	r.insert(t, "hidden1", "hidden2")
	r.db.Exec(t, `ALTER PUBLICATION outbox_relay SET ALL TABLES`)
	r.insert(t, "r2")
	r.launchPruner(t, "-once", "-confirm.timeout=1s").MustEnd(t, 1, "has not confirmed")
	p = r.stream(t)
	r.launchPruner(t, "-once").AwaitEnd(t, patience) // races with the relay, which must still find the rows
	r.records(t, "r1", "hidden1", "hidden2", "r2")
	p.Stop(t)
}

// REPACK (CONCURRENTLY) copies every row, and writes the copies to the WAL.
func TestRepackSendsNoDuplicates(t *testing.T) {
	t.Parallel()
	r := newRigOn(t, pgtest.SharedSince(t, 19), outboxTable)
	p := r.stream(t)
	r.insert(t, "r1", "r2")
	r.db.Exec(t, `REPACK (CONCURRENTLY) outbox`)
	r.insert(t, "r3")
	if got := ids(r.records(t, "r3")); !slices.Equal(got, strings.Fields("r1 r2 r3")) {
		t.Errorf("records %v, want r1, r2 and r3 once", got)
	}
	p.AwaitReady(t)
	p.Stop(t)
}
