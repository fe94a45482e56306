package runbook_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/verify"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	relayCommand      = "outbox-relay -config " + sharedConfig
	resendDeadLetters = relayCommand + " -resend dead-letters -resend.confirm"
)

// TestIncidentPage executes all of docs/incidents.md and docs/auditing.md in their order, except the section of TestFindPrunedEvent.
func TestIncidentPage(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			page, deadTopic := new(section), kafkatest.UniquePrefix(t)+"dead"
			for _, s := range append(readPage(t, "../../docs/incidents.md"), readPage(t, "../../docs/auditing.md")...) {
				for _, b := range s.blocks {
					if b.language != "text" && s.heading != prunedEvent {
						b.text = strings.ReplaceAll(b.text, "shop-outbox.dead", deadTopic)
						page.blocks = append(page.blocks, b)
					}
				}
			}
			o := newOperator(t, page, deployment.Config{Options: []string{"mode=" + mode}})
			o.deliverOversizedEvent()
			o.skipEvent(mode == "replication")
			id := o.redriveDeadLetters(deadTopic)
			o.repairRow(deadTopic)
			o.set("ID", id)
			o.requireOutput(`"id":"`+id+`"`, `"topic":"`+o.Topic("public")+`"`)
			o.findEvent(id)
			o.resendSince()
			o.requireOutput("OK: all")
			o.requireComplete()
			o.requireNewestLast()
		})
	}
}

func (o *operator) restartRelay(args ...string) {
	o.t.Helper()
	o.relay.Stop(o.t)
	o.relay = o.Relay(args...).Streaming(o.t)
}

func (o *operator) deliverOversizedEvent() {
	o.restartRelay(smallRequests)
	id := o.write("large", 1, oversized)
	later := o.writeOverlapping("large", 2)
	o.relay.MustEnd(o.t, exitOperator, "RECORD_TOO_LARGE", id)
	o.next()
	o.awaitEvent(later)
	o.requireVersions("large", 1, 2, 3)
}

var skipID = regexp.MustCompile(`-skip\.id ([\w-]+)`)

func (o *operator) skipEvent(hasSlot bool) {
	const invalid = "not a topic"
	o.Exec(o.eventSQL("skipped", 1, 0) + ";" + strings.Replace(o.eventSQL("skipped", 2, 0), o.AggregateType("public"), invalid, 1) + ";" +
		o.eventSQL("skipped", 3, 0))
	o.relay.MustEnd(o.t, exitOperator, "INVALID_TOPIC_EXCEPTION", "-skip.id")
	if strings.Contains(o.relay.Stderr(), "pg_replication_slot_advance") {
		o.t.Errorf("the advice would start a slot recovery that stops at the same event:\n%s", o.relay.Tail(1))
	}
	o.set("ID", skipID.FindStringSubmatch(advised(o.t, o.lastError(), "-skip."))[1])
	o.next()
	o.next()
	o.relay.Await(o.t, 0, "event skipped; remove skip.lsn and skip.id from the configuration")
	o.AwaitDelivery()
	o.restartRelay()
	if hasSlot { // a later recovery does not return to the event
		o.Outage(o.DropSlot)
		o.relay.Await(o.t, 0, "slot recovery complete")
	}
	o.AwaitDelivery()
	o.requireVersions("skipped", 1, 3)
	o.Exec(`DELETE FROM outbox WHERE aggregatetype = $1`, invalid)
}

// redriveDeadLetters returns the id of an event that was a dead letter.
func (o *operator) redriveDeadLetters(deadTopic string) (id string) {
	o.relay.Stop(o.t)
	o.next()
	requireWords(o.t, o.MustShell(resendDeadLetters), "no dead letters")
	o.restartRelay(smallRequests)
	gone := o.write("pruned", 1, oversized)
	o.write("dead", 1, 0)
	id = o.write("dead", 2, oversized)
	o.awaitEvent(o.writeOverlapping("dead", 3))
	o.must(o.Read(deadTopic).WaitFor(o.Context(), []judge.Committed{{ID: gone}, {ID: id}}))
	wait.Until(o.t, deployment.Timeout, "the headline counts the dead letters", func(context.Context) error {
		if status := o.relay.Get(o.t, "/status"); !strings.Contains(status, "2 events went to the dead-letter topic") {
			return errors.New(status)
		}
		return nil
	})
	// The relay would take a deletion before its checkpoint for that of a writer, and the resend would then exit with code 3.
	o.Await(`SELECT EXISTS (SELECT FROM outbox_relay r JOIN outbox o ON o.position <= r.done WHERE o.id = $1::text::uuid)`, id)
	o.Exec(`DELETE FROM outbox WHERE id = '` + gone + `'; DELETE FROM audit.ledger WHERE event = '` + gone + `'`)
	report := o.MustShell(relayCommand + ` -verify "id = '` + id + `'"`)
	requireWords(o.t, report, id+`": dead-lettered`, "dead letter in topic "+deadTopic, "RECORD_TOO_LARGE")

	output, code := o.Shell(advised(o.t, report, "outbox-relay ") + " -resend.confirm " + smallRequests) // the cause remains
	if requireWords(o.t, output, "events that still cannot be sent: 1;", "RECORD_TOO_LARGE"); code != exitOperator || strings.Contains(output, "resend complete") {
		o.t.Fatalf("exit code %d after\n%s", code, output)
	}
	o.requireVersions("dead", 1, 3, 4)

	output = o.confirmNext(func() { o.awaitEvent(o.write("dead", 5, 0)) })
	requireWords(o.t, output, "only in the dead-letter topic: 1.", "1 dead letters cannot be resent", "overtook", "4 delivered, 0 dead-lettered")
	requireWords(o.t, o.MustShell(resendDeadLetters), "nothing to resend")
	o.requireVersions("dead", 1, 3, 4, 5, 2, 3, 4, 5)
	o.requireNoDuplicatesExcept("dead")
	return id
}

// repairRow corrects a dead letter that its writer caused.
func (o *operator) repairRow(deadTopic string) {
	valid := o.AggregateType("public")
	id := deployment.Query[string](o.Deployment, strings.Replace(o.eventSQL("repaired", 1, 0), valid, "order item", 1))
	o.Exec(`UPDATE audit.ledger SET kind = $1 WHERE key = 'repaired'`, valid)
	o.must(o.Read(deadTopic).WaitFor(o.Context(), []judge.Committed{{ID: id}}))
	o.set("ID", id)
	o.set("TYPE", valid)
	o.next()
	o.requireOutput("1 delivered, 0 dead-lettered")
	o.awaitEvent(id)
	o.requireVersions("repaired", 1)
}

func (o *operator) findEvent(id string) {
	records := o.Consumer.Records()
	want := records[slices.IndexFunc(records, func(r judge.Record) bool { return r.ID == id })]
	o.set("ID", id)
	o.requireOutput(id+`": delivered`, fmt.Sprintf("topic %s, partition %d, offset %d, timestamp 2", want.Topic, want.Partition, want.Offset))

	var report verify.Report
	o.must(json.Unmarshal([]byte(o.MustShell(relayCommand+` -verify.format json -verify "id = '`+id+`'"`)), &report))
	if len(report.Events) != 1 || len(report.Events[0].Records) != 1 {
		o.t.Fatalf("got the events %+v, want one with one record", report.Events)
	}
	got := report.Events[0].Records[0]
	if got.Topic != want.Topic || got.Partition != want.Partition || got.Offset != want.Offset || time.Since(got.Timestamp).Abs() > time.Hour {
		o.t.Errorf("got %+v, want %+v", got, want)
	}
	if output, code := o.Shell(relayCommand + " -verify " + id); code != 2 || !strings.Contains(output, "to select one event") {
		o.t.Errorf("exit code %d for a bare id:\n%s", code, output)
	}

	o.relay.Stop(o.t)
	pending := o.write("pending", 1, 0)
	if output, code := o.Shell(relayCommand + ` -verify "id = '` + pending + `'"`); code != verify.ExitUndecidable || !strings.Contains(output, `": pending`) {
		o.t.Errorf("exit code %d while the relay is stopped:\n%s", code, output)
	}
	o.relay = o.Relay().Streaming(o.t)
}

func (o *operator) resendSince() {
	o.setSinceToNow()
	o.writeOverlapping("replayed", 1)
	o.StopWriting()
	o.AwaitDelivery()
	o.requireOutputOf(relayCommand+` -verify "aggregateid = 'replayed'"`, "OK: all 2")
	o.next()
	requireWords(o.t, o.confirmNext(func() {}), `in the order of "position"`, " delivered, 0 dead-lettered")
	o.requireVersions("replayed", 1, 2, 1, 2)
	o.requireVersions("large", 1, 2, 3)
}

func (o *operator) requireOutputOf(command string, words ...string) {
	o.t.Helper()
	requireWords(o.t, o.MustShell(command), words...)
}

// The runbook's command also finds an event that became routable, and leaves undelivered events to the relay.
func testResendDeadLetters(t *testing.T, s *section) {
	deadTopic := kafkatest.UniquePrefix(t) + "dead"
	o := newOperator(t, s, deployment.Config{Options: []string{"errors.tolerance=all", "errors.deadletterqueue.topic.name=" + deadTopic}})
	o.restartRelay(smallRequests)
	o.write("order", 1, 0)
	large := o.write("order", 2, oversized)
	misrouted := deployment.Query[string](o.Deployment, strings.Replace(o.eventSQL("typo", 1, 0), o.AggregateType("public"), "not a topic", 1))
	o.write("typo", 2, 0)
	o.awaitEvent(o.writeOverlapping("order", 3))
	o.must(o.Read(deadTopic).WaitFor(o.Context(), []judge.Committed{{ID: large}, {ID: misrouted}}))
	o.relay.Stop(t)
	o.Exec(`UPDATE outbox SET aggregatetype = $1 WHERE aggregateid = 'typo'`, o.AggregateType("public"))
	o.Exec(`UPDATE audit.ledger SET kind = $1 WHERE key = 'typo'`, o.AggregateType("public"))
	undelivered := o.write("order", 5, 0)

	requireWords(t, o.confirmNext(func() {}), "5 delivered, 0 dead-lettered")
	o.relay = o.Relay().Streaming(t)
	o.awaitEvent(undelivered)
	o.requireOutputOf(resendDeadLetters, "nothing to resend")
	o.requireComplete()
	o.requireVersions("order", 1, 3, 4, 2, 3, 4, 5)
	o.requireVersions("typo", 2, 1, 2)
	o.requireNoDuplicatesExcept("order", "typo")
}

func TestCommandsBeforeTheFirstStartAndWithoutKafka(t *testing.T) {
	t.Parallel()
	o := &operator{Deployment: deployment.Recommended(t, deployment.Config{FakeKafka: true}), t: t}
	o.writeOverlapping("early", 1)
	o.requireOutputOf(relayCommand+" -resend true", "2 matching rows are not delivered yet")
	if output, code := o.Shell(resendDeadLetters); code != 2 || !strings.Contains(output, "errors.deadletterqueue.topic.name") {
		t.Errorf("exit code %d without a dead-letter topic:\n%s", code, output)
	}
	o.SetKafkaDown(true)
	// Only the check of the connection can end it within the test's deadline.
	if output, code := o.Shell(relayCommand + " -verify true -request.timeout.ms 600000"); code != 1 || !strings.Contains(output, "cannot connect to Kafka") {
		t.Errorf("exit code %d while Kafka is down:\n%s", code, output)
	}
}
