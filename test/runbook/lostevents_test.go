package runbook_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

const (
	manualRecovery  = "Manual recovery"
	withoutRecovery = "Without recovery"
	missingEvents   = "Looking for missing events"
	exitOperator    = 3

	plainTable = `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id))`
)

// tableKinds has a deployment for each row of the manual recovery's table, by its first cell.
var tableKinds = map[string]struct {
	config  deployment.Config
	ordered bool
	bounded bool // in time
}{
	"a time column and a sequence column": {
		config:  deployment.Config{Table: timedTable + `; ALTER TABLE outbox ADD position bigserial`},
		ordered: true,
		bounded: true,
	},
	"a time column": {
		config:  deployment.Config{Table: timedTable},
		ordered: true,
		bounded: true,
	},
	"neither, with `track_commit_timestamp = on`": {
		config: deployment.Config{
			Table:   plainTable,
			Server:  pgserver.Config{Settings: map[string]string{"track_commit_timestamp": "on"}},
			MaxRows: 1, // the rows of one statement have no order
		},
		ordered: true,
		bounded: true,
	},
	"a version number in the payload": {
		config:  deployment.Config{Table: plainTable},
		ordered: true,
	},
	"none of these": {
		config: deployment.Config{Table: plainTable},
	},
}

func testManualRecovery(t *testing.T, s *section) {
	rows := s.rows[1:] // after the header
	if len(rows) != len(tableKinds) {
		t.Errorf("the section has %d kinds of table, and the test %d", len(rows), len(tableKinds))
	}
	for i, row := range rows {
		t.Run(row[0], func(t *testing.T) {
			t.Parallel()
			kind, known := tableKinds[row[0]]
			if !known {
				t.Fatal("no test executes this row; add it to tableKinds")
			}
			o := newManualOperator(t, s, kind.config)
			before := o.Committed()
			o.AwaitWrites()
			o.setSinceToNow()
			o.variables += `ROWS="` + strings.Trim(row[1], "`") + `"` + "\n"
			o.set("ORDER", strings.Trim(row[2], "`"))
			o.Outage(func() {
				o.shuffleFreeSpace()
				if i%2 == 0 {
					o.InvalidateSlot()
				} else {
					o.DropSlot()
				}
			})
			o.relay.MustEnd(t, exitOperator)
			o.prepareByHand()
			o.recoverManually()

			report := o.Judge()
			if !kind.ordered {
				report.Inversions = nil
			}
			o.must(report.AtLeastOnce())
			if kind.ordered {
				o.requireNewestLast()
			}
			resentOld := slices.ContainsFunc(report.Repeated, func(r judge.Repeat) bool { return r.ID == before[0].ID })
			if resentOld == kind.bounded {
				t.Errorf("the oldest event was resent: %t; the selection is bounded in time: %t", resentOld, kind.bounded)
			}
		})
	}
}

// shuffleFreeSpace makes the table's physical order differ from the order of its events, as
// pruning does. It also commits several events of one key in one transaction.
func (o *operator) shuffleFreeSpace() {
	o.t.Helper()
	o.Exec(`BEGIN; ` + strings.Repeat(o.InsertSQL()+";", 200) + ` ROLLBACK`)
	insert := func(version int) string {
		return fmt.Sprintf(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
			VALUES (gen_random_uuid(), '%s', 'one transaction', 'Changed', '{"version": %d}');`, o.AggregateType("public"), version)
	}
	o.Exec(insert(1) + insert(2) + insert(3))
	o.AwaitWrites()
	o.Exec(`VACUUM outbox`)
	o.AwaitWrites()
}

// prepareByHand does what -setup would have done for a manual recovery.
func (o *operator) prepareByHand() {
	o.t.Helper()
	o.visit(withoutRecovery)
	o.SetUpPruner()
}

// recoverManually executes the steps after the first. SINCE must be set, and the relay stopped.
func (o *operator) recoverManually() {
	o.t.Helper()
	newest := deployment.Query[string](o.Deployment, o.InsertSQL()+` RETURNING id::text`)
	o.next() // SINCE
	o.next() // ROWS and ORDER
	o.next() // the relay that takes the snapshot
	o.relay.Await(o.t, 0, "snapshot complete, all rows are acknowledged")
	o.relay.Stop(o.t)
	o.AwaitWrites()
	o.next() // start the relay
	o.requireOutput("OK: all")
	if deployment.Query[bool](o.Deployment, `SELECT EXISTS (SELECT FROM outbox_relay WHERE name = 'outbox_relay')`) { // slot recovery is set up
		o.awaitCheckpoint()
	}
	o.next() // release the rows for pruning
	if deployment.Query[bool](o.Deployment, `SELECT EXISTS (SELECT FROM outbox WHERE id = $1::text::uuid)`, newest) {
		o.t.Error("the pruner kept a row from before the new slot")
	}
}

// A slot that is lost between the setup of -slot.recover and its first checkpoint needs the manual recovery too.
func TestManualRecoveryBeforeFirstCheckpoint(t *testing.T) {
	t.Parallel()
	o := newManualOperator(t, findSection(t, manualRecovery), deployment.Config{})
	o.setSinceToNow()
	o.relay.Stop(t)
	o.AwaitWrites()
	o.MustShell(`echo slot.recover=true >> outbox-relay.conf`)
	o.StopWriting() // a delayed writer would run the script into its lock timeout
	o.ApplyDDL()
	o.StartWriting()
	o.AwaitWrites()
	o.DropSlot()
	o.Relay().MustEnd(t, exitOperator)
	o.SetUpPruner()
	o.recoverManually()
	o.RequireDelivered()
}

// The page's own ROWS and ORDER fit a table from -setup, whose created_at is the start of the transaction.
func TestManualRecoveryInProductionSetup(t *testing.T) {
	t.Parallel()
	o := newOperator(t, findSection(t, manualRecovery), deployment.Config{})
	o.setSinceToNow()
	o.relay.Stop(t)
	o.writeOverlapping("order", 1)
	o.DropSlot()
	o.recoverManually()
	o.RequireDelivered()
	o.requireNewestLast()
	o.requireVersions("order", 1, 2)
}

func testSlotCreated(t *testing.T, s *section) {
	o := newOperator(t, s, deployment.Config{})
	o.Outage(func() {
		o.writeOverlapping("order", 1)
		o.DropSlot()
	})
	o.relay.Await(t, 0, "slot recovery complete")
	o.requireOutput("OK: all")
	o.RequireDelivered()
	o.requireVersions("order", 1, 2)
}

func testRepairPublication(t *testing.T, s *section) {
	o := newOperator(t, s, deployment.Config{})
	o.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
	o.writeOverlapping("order", 1)
	o.relay.Await(t, 0, recoveryStarted)
	o.next()
	o.relay.Await(t, 0, "slot recovery complete")
	o.requireComplete()
	o.requireNewestLast()
}

const recoveryStarted = "slot recovery started; events since the last checkpoint may be duplicated"

// After a repaired publication, the audit's own command sends the missing events.
func testGrantSelect(t *testing.T, s *section) {
	o := newManualOperator(t, s, deployment.Config{})
	o.unpublishForAWhile()
	o.StopWriting()
	o.next()
	report := o.visit(missingEvents)
	o.MustShell(advised(t, report, "outbox-relay ") + " -resend.confirm")
	o.requireComplete()
	o.requireNewestLast()
}

const publishingByHand = "Repairing the publication by hand"

func testPublishByHand(t *testing.T, s *section) {
	o := newManualOperator(t, s, deployment.Config{})
	o.StopWriting()
	o.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
	o.relay.AwaitRed(t, deployment.Timeout, "ADD TABLE")
	o.next()
	o.relay.AwaitReady(t)
	o.RequireDelivered()
}

func (o *operator) unpublishForAWhile() {
	o.t.Helper()
	o.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
	o.relay.AwaitRed(o.t, deployment.Timeout, "publication")
	o.AwaitWrites()
	o.visit(publishingByHand)
	o.relay.AwaitReady(o.t)
}

// Both causes that the section names leave a healthy slot, and one manual recovery repairs them.
func testSlotReplaced(t *testing.T, s *section) {
	o := newManualOperator(t, s, deployment.Config{})
	o.setSinceToNow()
	o.unpublishForAWhile()
	o.relay.Stop(t)
	o.AwaitWrites()
	o.DropSlot()
	o.relay = o.Relay("-slot.create", "-snapshot.mode", "no_data").Streaming(t)
	o.AwaitWrites()
	o.prepareByHand()
	o.requireOutput("FAILED")

	o.follow(manualRecovery)
	for i := range o.pending { // as the page says for a slot that the relay has not reported
		o.pending[i].text = strings.Replace(o.pending[i].text, "when_needed", "always", 1)
	}
	o.set("ORDER", "created_at, cmin::text::bigint")
	o.relay.Stop(t)
	o.recoverManually()
	o.requireComplete()
	o.requireNewestLast()
}
