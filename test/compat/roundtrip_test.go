package compat_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	roundTripRows   = 300 // that must arrive in each phase
	takeoverWarning = "When the relay takes over"
	// The pruner deletes rows, so the committed events are read from a copy.
	archiveSQL = `CREATE SCHEMA archive;
		CREATE TABLE archive.events (event uuid PRIMARY KEY, kind text, key text, version int8);
		CREATE FUNCTION archive.append() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO archive.events VALUES (NEW.id, NEW.aggregatetype, NEW.aggregateid, (NEW.payload->>'version')::int8)
				ON CONFLICT (event) DO UPDATE SET kind = excluded.kind;
			RETURN NULL;
		END $$;
		CREATE TRIGGER archive AFTER INSERT OR UPDATE ON outbox FOR EACH ROW EXECUTE FUNCTION archive.append()`
)

// TestRoundTripTwice follows docs/migrating-from-debezium.md there and back twice while applications write, with the
// production setup in between: a standby, the pruner, slot recovery and an open dead letter.
func TestRoundTripTwice(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "Debezium")
	r := &roundTrip{migration: newMigration(t, "filtered"), t: t, dir: t.TempDir()}
	r.db.Exec(t, archiveSQL)
	r.startDebezium(t)
	stopLoad := r.write(t)
	r.writeConfig()
	for round := range 2 {
		r.awaitEvents()
		r.createProgressTable(t, "")
		if report := r.run(guideCommand(t, "outbox-relay -config outbox.conf -check")); strings.Contains(report, takeoverWarning) {
			t.Fatalf("before migration %d:\n%s", round+1, report)
		}
		r.toRelay()
		r.runProduction()
		r.toDebezium(round == 1)
	}
	r.awaitEvents()
	stopLoad()
	r.awaitArchive()
	r.endDebezium(t, connectorStopped)
	r.requireNoReplay()
}

// roundTrip is a migration that keeps one outbox.conf.
type roundTrip struct {
	*migration
	t                       *testing.T
	dir                     string
	leader, standby, pruner *procs.Proc
	// settled has the events that had arrived, and were confirmed to the slot, before each handover.
	settled []handoverMark
}

type handoverMark struct {
	events  []judge.Committed
	records []judge.Record // all that had arrived
}

func (r *roundTrip) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *roundTrip) writeConfig() {
	r.t.Helper()
	deadLetters := r.types[0] + ".dead"
	kafkatest.Topic(r.t, r.cluster, deadLetters, 1)
	convert := guideCommand(r.t, "outbox-relay "+takeoverArguments+" -config.print=file")
	if output, err := r.shell(r.ctx, r.t, convert+" && mv outbox.conf "+r.dir); err != nil {
		r.t.Fatalf("%v\n%s", err, output)
	}
	path := filepath.Join(r.dir, "outbox.conf")
	imported, err := os.ReadFile(path)
	r.must(err)
	production := []string{
		"", "errors.tolerance=all", "errors.deadletterqueue.topic.name=" + deadLetters, "retention=0s", "pruner.interval=1s",
		"web.listen-address=127.0.0.1:0", "pruner.web.listen-address=127.0.0.1:0", "",
	}
	r.must(os.WriteFile(path, append(imported, strings.Join(production, "\n")...), 0o600))
}

// run executes a command of the manual beside outbox.conf.
func (r *roundTrip) run(command string) string {
	r.t.Helper()
	output, err := r.shell(r.ctx, r.t, "cd "+r.dir+" && "+command)
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", command, err, output)
	}
	return output
}

// start executes a command of the manual that keeps running, and waits for a message in its log.
func (r *roundTrip) start(program, command, message string) *procs.Proc {
	r.t.Helper()
	p := proctest.StartProgram(r.t, procs.Config{Path: proctest.Build(r.t, program), Args: strings.Fields(command)[1:], Dir: r.dir})
	if message != "" {
		_, err := p.WaitLog(r.ctx, 0, procs.Field("message", message))
		r.must(err)
	}
	return p
}

const plainRelay = "outbox-relay -config outbox.conf"

func (r *roundTrip) toRelay() {
	r.t.Helper()
	r.settle()
	r.runGuide(r.t, "curl -s -X PUT http://connect:8083/connectors/outbox/stop", "--fail")
	r.awaitGuideQuery(r.t, "SELECT active", false)
	r.must(r.load.WaitRows(r.ctx, r.load.Rows()+roundTripRows)) // neither program runs
	r.leader = r.start(procs.RelayPackage, plainRelay, "streaming")
	r.awaitEvents()
}

func (r *roundTrip) runProduction() {
	r.t.Helper()
	r.run(pageCommand(r.t, "recovery.md", "OUTBOX_RELAY_SETUP_URL="))
	r.stopRelay(r.t, r.leader)
	r.leader = r.start(procs.RelayPackage, plainRelay, "streaming")
	r.standby = r.start(procs.RelayPackage, plainRelay, "waiting for the replication slot")
	r.await(`SELECT bool_and(checkpoint_at IS NOT NULL AND NOT fresh) FROM outbox_relay WHERE name = $1`, migrationSlot)
	r.pruner = r.start(prunerPackage, guideCommand(r.t, "outbox-pruner "), "")
	r.await(`SELECT (SELECT count(*) FROM archive.events) - (SELECT count(*) FROM outbox) > $1`, r.pruned())

	r.db.Exec(r.t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), 'not a topic', gen_random_uuid(), 'Changed', '{"version": 1}')`)
	r.await(`SELECT bool_or(state ? 'dead') FROM outbox_relay`)
	r.awaitEvents()
}

func (r *roundTrip) pruned() (rows int) {
	r.t.Helper()
	r.must(r.conn.QueryRow(r.ctx, `SELECT (SELECT count(*) FROM archive.events) - (SELECT count(*) FROM outbox)`).Scan(&rows))
	return rows
}

// toDebezium follows the way back. If forgetful, it clears the slot's position only once -check has asked for that.
func (r *roundTrip) toDebezium(forgetful bool) {
	r.t.Helper()
	r.db.Exec(r.t, `UPDATE outbox SET aggregatetype = $1 WHERE aggregatetype = 'not a topic'`, r.types[0])
	r.run(guideCommand(r.t, plainRelay+" -resend dead-letters") + " -resend.confirm")
	r.await(`SELECT NOT bool_or(state ? 'dead') FROM outbox_relay`)
	r.settle()
	for _, program := range []*procs.Proc{r.pruner, r.standby, r.leader} {
		r.stopRelay(r.t, program)
	}
	r.stopRelay(r.t, r.start(procs.RelayPackage, guideCommand(r.t, plainRelay+" -slot.recover=false"), "streaming"))
	if !forgetful {
		r.db.Exec(r.t, guideCommand(r.t, "UPDATE outbox_relay"))
	}
	r.runGuide(r.t, "curl -s -X DELETE http://connect:8083/connectors/outbox/offsets", "--fail")
	r.runGuide(r.t, "curl -s -X PUT http://connect:8083/connectors/outbox/resume", "--fail")
	r.must(r.worker.AwaitStreaming(r.ctx, r.connector.Name, migrationSlot, r.conn))
	if forgetful {
		r.followCheck()
	}
}

// followCheck requires the warning of -check beside Debezium, and executes its remedy.
func (r *roundTrip) followCheck() {
	r.t.Helper()
	check := guideCommand(r.t, plainRelay+" -check")
	report := r.run(check)
	if !strings.Contains(strings.Join(strings.Fields(report), " "), takeoverWarning) || !strings.Contains(report, "Debezium") {
		r.t.Fatalf("-check does not warn:\n%s", report)
	}
	r.db.Exec(r.t, printed.Choice(r.t, report, "accept the slot"))
	r.awaitEvents()
	r.toRelay()
	r.stopRelay(r.t, r.leader)
	r.resumeDebezium(r.t, connectorStopped)
}

func (r *roundTrip) await(sql string, args ...any) {
	r.t.Helper()
	r.must(wait.Poll(r.ctx, 50*time.Millisecond, func(ctx context.Context) error {
		var holds bool
		if err := r.conn.QueryRow(ctx, sql, args...).Scan(&holds); err != nil || holds {
			return err
		}
		return fmt.Errorf("not yet: %s", sql)
	}))
}

// archived returns the committed events, except for open dead letters.
func (r *roundTrip) archived() (events []judge.Committed) {
	r.t.Helper()
	rows, err := r.conn.Query(r.ctx, `SELECT event::text, kind, key, version FROM archive.events WHERE kind = ANY ($1)`, r.types)
	r.must(err)
	defer rows.Close()
	for rows.Next() {
		var event judge.Committed
		var kind string
		r.must(rows.Scan(&event.ID, &kind, &event.Key, &event.Seq))
		event.Topic = load.Topic(kind)
		events = append(events, event)
	}
	r.must(rows.Err())
	return events
}

func (r *roundTrip) awaitArchive() []judge.Committed {
	r.t.Helper()
	events := r.archived()
	r.must(r.ledger.consumer.WaitFor(r.ctx, events))
	return events
}

func (r *roundTrip) awaitEvents() {
	r.t.Helper()
	r.must(r.load.WaitRows(r.ctx, r.load.Rows()+roundTripRows))
	r.awaitArchive()
}

// settle waits until the slot's reader has confirmed the events so far, which makes them history.
func (r *roundTrip) settle() {
	r.t.Helper()
	events := r.awaitArchive()
	var end string
	r.must(r.conn.QueryRow(r.ctx, `SELECT pg_current_wal_lsn()::text`).Scan(&end))
	r.await(`SELECT confirmed_flush_lsn > $1::text::pg_lsn FROM pg_replication_slots WHERE slot_name = $2`, end, migrationSlot)
	r.must(r.ledger.consumer.ReadAll(r.ctx))
	r.settled = append(r.settled, handoverMark{events, slices.Clone(r.ledger.consumer.Records())})
}

// requireNoReplay requires every event to arrive in order, and none that was history at a handover to arrive again.
func (r *roundTrip) requireNoReplay() {
	r.t.Helper()
	r.must(r.ledger.consumer.ReadAll(r.ctx))
	events, records := r.archived(), r.ledger.consumer.Records()
	report := judge.Judge(events, records)
	r.must(report.AtLeastOnce())
	if stale := judge.StaleKeys(events, records); len(stale) > 0 {
		r.t.Errorf("keys that end on an old event: %v", stale)
	}
	for i, mark := range r.settled {
		if before, after := judge.Judge(mark.events, mark.records).Repeats(), judge.Judge(mark.events, records).Repeats(); after != before {
			r.t.Errorf("%d events from before handover %d were sent again", after-before, i+1)
		}
	}
	r.t.Log(report)
}
