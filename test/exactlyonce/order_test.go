package exactlyonce_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// namedSQL inserts an event of one fixed key. Events of the same name are identical.
func (r *rig) namedSQL(name string) string {
	return fmt.Sprintf(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (md5('%[1]s')::uuid, '%[2]s', 'named', 'Changed', '{"version": 1}')`, name, r.name)
}

func (r *rig) insertNamed(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		r.db.Exec(t, r.namedSQL(name))
	}
}

// beginNamed inserts an event in a transaction that stays open until commit is called.
func (r *rig) beginNamed(t *testing.T, name string) (commit func()) {
	t.Helper()
	writer := r.db.Connect(t)
	exec := func(sql string) {
		_, err := writer.Exec(t.Context(), sql)
		must(t, err)
	}
	exec(`BEGIN; ` + r.namedSQL(name))
	return func() { exec(`COMMIT`) }
}

// requireNamed waits for the last of the named events, and requires that the topic has exactly these, in order.
func (r *rig) requireNamed(t *testing.T, names ...string) {
	t.Helper()
	nameOf := map[string]string{}
	conn := r.db.Connect(t)
	for _, name := range names {
		var id string
		must(t, conn.QueryRow(t.Context(), `SELECT md5($1)::uuid::text`, name).Scan(&id))
		nameOf[id] = name
	}
	var got []string
	wait.Until(t, waitTimeout, "the last event", func(context.Context) error {
		got = nil
		for _, record := range r.consumer.Records() {
			got = append(got, nameOf[record.ID])
		}
		if !slices.Contains(got, names[len(names)-1]) {
			return fmt.Errorf("the topic has %q", got)
		}
		return nil
	})
	if !slices.Equal(got, names) {
		t.Fatalf("the topic has %q, want %q", got, names)
	}
}

// awaitDone waits until the progress row has reached a position.
func (r *rig) awaitDone(t *testing.T, position int) {
	t.Helper()
	conn := r.db.Connect(t)
	wait.Until(t, waitTimeout, "the stored progress", func(ctx context.Context) error {
		var done int
		if err := conn.QueryRow(ctx, `SELECT done FROM outbox_relay WHERE name = $1`, r.name).Scan(&done); err != nil || done >= position {
			return err
		}
		return fmt.Errorf("it is at %d", done)
	})
}

// saveProgress returns a function that restores the progress row of a stopped relay.
func (r *rig) saveProgress(t *testing.T) (restore func()) {
	t.Helper()
	r.db.Exec(t, `CREATE TABLE saved AS TABLE outbox_relay`)
	return func() { r.db.Exec(t, `DELETE FROM outbox_relay; INSERT INTO outbox_relay TABLE saved`) }
}

// A relay can die after Kafka has committed the snapshot and newer rows, but before it has recorded any of them.
func TestRepeatedSnapshotEndsKeyOnItsNewestEvent(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{manual: true})
	r.insertNamed(t, "1")
	r.applyDDL(t)
	r.args = append(r.args, "-mode=polling", "-snapshot.mode=initial")
	restore := r.saveProgress(t)
	p := r.start(t)
	r.insertNamed(t, "2")
	r.requireNamed(t, "1", "2")
	p.Stop(t)

	restore()
	r.start(t)
	r.insertNamed(t, "3")
	r.requireNamed(t, "1", "2", "1", "2", "3")
}

func TestRecoveryEndsKeyOnItsNewestEvent(t *testing.T) {
	t.Parallel()
	for name, interrupted := range map[string]bool{"at once": false, "killed after the older event": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{})
			p := r.start(t)
			r.insertNamed(t, "1")
			r.requireNamed(t, "1")
			awaitMetric(t, p, "slot_recoverable", 1)

			commit := r.hold(kmsg.EndTxn, 0)
			r.db.Exec(t, `BEGIN; ALTER PUBLICATION outbox_relay DROP TABLE outbox; `+r.namedSQL("2")+
				`; ALTER PUBLICATION outbox_relay ADD TABLE outbox; `+r.namedSQL("3")+`; COMMIT`)
			held := commit.await(t)
			p.Kill(t)
			held.deliver(t)
			r.requireNamed(t, "1", "3")
			r.dropSlot(t)

			if interrupted {
				commit = r.hold(kmsg.EndTxn, 0)
				p = r.start(t, "-max.queue.size=1")
				held = commit.await(t)
				p.Kill(t)
				held.deliver(t)
			}
			r.start(t)
			r.insertNamed(t, "4")
			r.requireNamed(t, "1", "3", "2", "3", "4")
		})
	}
}

// The rows of an unpublished child bypass the stream without any change to the publication.
func TestSlotLostBeforeTheComparisonEndsKeyOnItsNewestEvent(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{"with transactions": nil, "without": {withoutTransactions}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{server: pgtest.New(t, pgserver.Config{})}) // no other test's transaction is open
			p := r.start(t, args...)
			awaitMetric(t, p, "slot_recoverable", 1)
			r.insertNamed(t, "1")
			r.db.Exec(t, `CREATE TABLE child () INHERITS (outbox); CREATE INDEX ON child (position);
				ALTER TABLE child ALTER position SET DEFAULT nextval('outbox_position_seq'); `+
				strings.Replace(r.namedSQL("2"), "INTO outbox", "INTO child", 1))
			r.insertNamed(t, "3")
			r.awaitDone(t, 3)
			p.Stop(t)
			r.dropSlot(t)

			r.db.Exec(t, `ALTER PUBLICATION outbox_relay ADD TABLE child`)
			r.insertNamed(t, "4")
			r.start(t, args...)
			r.requireNamed(t, "1", "3", "2", "3", "4")
		})
	}
}

// Without a lock on the aggregate, the lower position of a key can commit last. Nothing bypassed the stream.
func TestRecoveryOfAnOpenWritersRowCausesNoDuplicate(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	p := r.start(t)
	awaitMetric(t, p, "slot_recoverable", 1)
	commitLate := r.beginNamed(t, "late")
	r.insertNamed(t, "checkpointed")
	r.awaitDone(t, 2)
	commit := r.hold(kmsg.EndTxn, 0)
	r.insertNamed(t, "in flight")
	held := commit.await(t)
	p.Kill(t)
	held.deliver(t)
	commitLate()
	r.dropSlot(t)

	r.insertNamed(t, "last")
	r.start(t)
	r.requireNamed(t, "checkpointed", "in flight", "late", "last")
}

func TestReplayFromBeforeTheReceiptsEndsKeyOnItsNewestEvent(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{mode: polling})
	r.start(t).Stop(t)
	restore := r.saveProgress(t)
	for _, step := range []struct{ args, names []string }{{[]string{withoutTransactions}, []string{"1"}}, {nil, []string{"1", "2"}}} {
		p := r.start(t, step.args...)
		r.insertNamed(t, step.names[len(step.names)-1])
		r.requireNamed(t, step.names...)
		p.Stop(t)
	}
	restore()
	r.start(t)
	r.insertNamed(t, "3")
	r.requireNamed(t, "1", "2", "1", "2", "3")
}

func TestLateRowOfTheSameKeyCausesNoDuplicate(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{mode: polling})
	p := r.start(t)
	r.insertNamed(t, "first")
	r.requireNamed(t, "first")
	p.AwaitUnacked(t, 0)

	commitLate := r.beginNamed(t, "late")
	commit := r.hold(kmsg.EndTxn, 0)
	r.insertNamed(t, "early")
	held := commit.await(t)
	p.Kill(t)
	held.deliver(t)
	commitLate()

	r.start(t)
	r.insertNamed(t, "last")
	r.requireNamed(t, "first", "early", "late", "last")
}

func TestIdenticalEventAtReusedPositionIsSent(t *testing.T) {
	t.Parallel()
	for name, killed := range map[string]bool{"at once": false, "killed before the commit": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{mode: polling})
			p := r.start(t)
			r.insertNamed(t, "locked", "open")
			r.requireNamed(t, "locked", "open")
			p.Stop(t)

			p = r.start(t)
			var commit *trap
			if killed {
				commit = r.hold(kmsg.EndTxn, 0)
			}
			r.db.Exec(t, `TRUNCATE outbox RESTART IDENTITY; `+r.namedSQL("locked"))
			awaitLog(t, p, "progress rewound")
			r.insertNamed(t, "last")
			if killed {
				commit.await(t)
				p.Kill(t)
				r.start(t)
			}
			r.requireNamed(t, "locked", "open", "locked", "last")
		})
	}
}

// repairPositions runs a relay that finds shared positions, and executes the statement with which it exits.
func (r *rig) repairPositions(t *testing.T) {
	t.Helper()
	const exitConfig = 2
	p := r.launch(t)
	p.MustEnd(t, exitConfig)
	message, _ := procs.LineField(strings.TrimSpace(p.Tail(1)), "error")
	r.db.Exec(t, printed.SQL(t, message))
}

func TestRepairOfSharedPositionsSendsOnlyTheNewRows(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{mode: polling})
	p := r.start(t)
	r.insertNamed(t, "1", "2", "3")
	r.requireNamed(t, "1", "2", "3")
	p.Stop(t)
	r.db.Exec(t, `DELETE FROM outbox WHERE position = 1; ALTER TABLE outbox ALTER position RESTART; `+r.namedSQL("4"))
	r.repairPositions(t)

	r.insertNamed(t, "5")
	r.start(t)
	r.requireNamed(t, "1", "2", "3", "4", "5")
}

func TestRepairSendsIdenticalEventWhoseIDIsItsPosition(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{mode: polling})
	r.args = append(r.args, "-table.field.event.id=position")
	p := r.start(t)
	r.insertNamed(t, "locked", "open")
	r.awaitDone(t, 2)
	p.Stop(t)
	r.db.Exec(t, `DELETE FROM outbox WHERE position = 1; ALTER TABLE outbox ALTER position RESTART; `+r.namedSQL("locked"))
	r.repairPositions(t)

	r.insertNamed(t, "last")
	r.start(t)
	must(t, r.consumer.WaitIDs(wait.Context(t, waitTimeout), 3))
	var ids []string
	for _, record := range r.consumer.Records() {
		ids = append(ids, record.ID)
	}
	if want := []string{"1", "2", "1", "2", "3"}; !slices.Equal(ids, want) {
		t.Errorf("the topic has %q, want %q", ids, want)
	}
}

func TestSkippedReplayIsLoggedAtOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{mode: polling})
	r.start(t).Stop(t)
	restore := r.saveProgress(t)
	p := r.start(t)
	r.insertNamed(t, "1", "2")
	r.requireNamed(t, "1", "2")
	p.Stop(t)

	restore()
	p = r.start(t)
	awaitLog(t, p, "a new -transactional.id")
	p.Stop(t)

	restore()
	r.start(t, "-transactional.id", r.name+"-2")
	r.insertNamed(t, "3")
	r.requireNamed(t, "1", "2", "1", "2", "3")
}

func TestRestoredSlotReplaysAcrossRecovery(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{server: pgtest.New(t, pgserver.Config{})})
	p := r.start(t)
	awaitMetric(t, p, "slot_recoverable", 1)
	p.Stop(t)
	restore := r.saveProgress(t)
	r.db.Exec(t, `SELECT pg_copy_logical_replication_slot($1, 'backup')`, r.name)

	p = r.start(t)
	r.insert(t, 10)
	r.awaitDelivery(t)
	p.Stop(t)
	r.dropSlot(t)
	r.insert(t, 10)
	p = r.start(t)
	r.awaitDelivery(t)
	r.awaitMode(t, replication)
	r.insert(t, 10)
	r.awaitDelivery(t)
	p.Stop(t)

	r.dropSlot(t)
	r.db.Exec(t, `SELECT pg_copy_logical_replication_slot('backup', $1)`, r.name)
	restore()
	p = r.start(t)
	r.requireExactlyOnce(t, p)
}

func TestMovedRowIsSentAgainWithWarning(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	p := r.start(t)
	awaitMetric(t, p, "slot_recoverable", 1)
	r.insertNamed(t, "1", "2")
	r.requireNamed(t, "1", "2")
	r.awaitDone(t, 2)

	// Partition maintenance moves rows in this way.
	r.db.Exec(t, `WITH moved AS (DELETE FROM outbox WHERE position = 1 RETURNING *) INSERT INTO outbox OVERRIDING SYSTEM VALUE TABLE moved`)
	awaitLog(t, p, "rows that move between partitions are sent again")
	r.insertNamed(t, "3")
	r.requireNamed(t, "1", "2", "1", "3")
}
