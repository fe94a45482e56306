package e2e_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

func (in *incidents) requireListed(want string) {
	in.t.Helper()
	if got := deployment.Query[string](in.Deployment, `SELECT coalesce(string_agg(state ->> 'dead', ' '), '') FROM outbox_relay`); got != want {
		in.t.Fatalf("the progress rows list the dead letters %q, want %q", got, want)
	}
}

func TestRedriveClosesOnlyWhatItDelivered(t *testing.T) {
	t.Parallel()
	in := newIncidents(t)
	in.insert("sent", 30_000)
	skipped := in.insert("skipped", 30_000)
	in.insert("rejected", 39_950) // only its headers exceed the limit below, so the redrive tries it
	in.deliver()
	in.run(redrive+" -max.request.size=40000 -skip.id "+skipped, exitHuman, "1 delivered, 1 dead-lettered")
	in.requireListed("{[2,4)}")
	in.run(redrive+" -skip.id "+skipped, exitHuman, "1 delivered", "still open: 1")
	in.requireListed("{[2,3)}")
	in.run("-resend position=2 -resend.confirm", 0, "Run -resend dead-letters afterwards")
	in.run(redrive, 0, "nothing to resend")
	in.requireListed("")

	discarded := in.insert("discarded", 30_000)
	in.deliver()
	in.Exec(`DELETE FROM outbox`)
	in.run(redrive, 0, "1 dead letters cannot be resent", discarded)
	in.requireListed("")
}

func TestRedriveOfUnlistedDeadLettersNamesKeysWhoseNewestRowIsGone(t *testing.T) {
	t.Parallel()
	in := newIncidents(t)
	in.insert("earlier", 30_000)
	in.deliver()
	in.run(redrive, 0, "1 delivered")
	for _, padding := range []int{0, 30_000, 0} {
		in.insert("whole", padding)
		in.insert("pruned", padding)
	}
	in.insert("other", 0)
	in.deliver()
	in.Exec(`UPDATE outbox_relay SET state = state - 'dead'; DELETE FROM outbox WHERE position = 7`)
	in.run(redrive+" "+smallRequests, exitHuman, "cannot be sent: 2")
	in.run(redrive, exitHuman, "3 delivered", "an old event: 1.", `key "pruned"`)
	in.run(redrive, exitHuman, "nothing to resend", `key "pruned"`, "write a new event")
	in.insert("pruned", 0)
	in.deliver()
	in.run(redrive, 0, "nothing to resend")
}

func TestRedriveTellsTablesWithTheSameIDsApart(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true, table: `CREATE TABLE outbox (id int PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload text);
		CREATE TABLE billing (LIKE outbox INCLUDING ALL)`})
	args := []string{"-table.include.list=public.outbox,public.billing", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + r.slot + ".dead"}
	r.setUp(t, args...)
	p := r.stream(t, append(args, smallRequests)...)
	r.run(t, `INSERT INTO billing VALUES (1, $1, 'a', 'T', 'small'), (2, $1, 'b', 'T', repeat('x', 30000))`, r.types[0])
	r.db.AwaitConfirmed(t, r.slot, p.Done())
	r.run(t, `INSERT INTO outbox VALUES (1, $1, 'a', 'T', repeat('x', 30000)), (2, $1, 'c', 'T', repeat('x', 50000))`, r.types[0])
	r.db.AwaitConfirmed(t, r.slot, p.Done())
	args = append(args, strings.Fields(redrive)...)
	r.launch(t, append(args, "-max.request.size=40000")...).MustEnd(t, exitHuman, "2 delivered", "cannot be sent: 1")
	r.launch(t, args...).MustEnd(t, 0, "1 delivered")
	r.launch(t, args...).MustEnd(t, 0, "nothing to resend")
}

func TestAnotherTablesRecordDoesNotDeliverADeadLetter(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true, table: `CREATE TABLE outbox (id int PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload text);
		CREATE TABLE billing (LIKE outbox INCLUDING ALL)`})
	topic := r.slot + ".events"
	kafkatest.Topic(t, kafkatest.Shared(t), topic, 1)
	args := []string{
		"-route.topic.replacement=" + topic, "-table.include.list=public.outbox,public.billing",
		"-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + r.slot + ".dead",
	}
	r.setUp(t, args...)
	p := r.stream(t, append(args, smallRequests)...)
	r.run(t, `INSERT INTO billing VALUES (1, 'order', 'b', 'T', 'small')`)
	r.run(t, `INSERT INTO outbox VALUES (1, 'order', 'a', 'T', repeat('x', 30000))`)
	r.db.AwaitConfirmed(t, r.slot, p.Done())
	r.launch(t, append(args, strings.Fields(redrive)...)...).MustEnd(t, 0, "1 delivered")
}

func TestCorrectedRowWithoutPositionDoesNotEndItsKey(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true, table: laxTable})
	args := []string{"-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + r.slot + ".dead"}
	p := r.stream(t, args...)
	r.run(t, `INSERT INTO outbox VALUES (gen_random_uuid(), 'order item', 'k', 'Changed', 'corrected')`)
	r.db.AwaitConfirmed(t, r.slot, p.Done())
	newest := r.insert(t, "k")[0]
	r.run(t, `UPDATE outbox SET aggregatetype = $1 WHERE payload = 'corrected'`, r.types[0])
	args = append(args, strings.Fields(redrive)...)
	r.launch(t, args...).MustEnd(t, 0, "2 delivered")
	r.launch(t, args...).MustEnd(t, 0, "nothing to resend")
	if resent := r.resent(t, 2, r.topics()...); slices.Index(resent, newest.ID) != 1 {
		t.Errorf("resent %v, want %s last", resent, newest.ID)
	}
}

func TestResendWarnsOnlyAboutSelectedRowsWithoutPosition(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true, table: numberedTable})
	r.insert(t, "old", "new")
	r.run(t, `UPDATE outbox SET position = 0 WHERE aggregateid = 'old'`)
	r.launch(t, "-resend", "true").MustEnd(t, exitConfig, "Rows older than that column")
	r.launch(t, "-resend", "aggregateid = 'new'").MustEnd(t, exitConfig, "in the order of \"position\".\n")
}

func TestRedriveWorksWithoutKafkasCopy(t *testing.T) {
	t.Parallel()
	in := newIncidents(t)
	in.insert("k", 30_000)
	in.insert("k", 0)
	in.deliver()
	in.run(redrive+" -errors.deadletterqueue.topic.name=empty", 0, "2 delivered")
	in.run("-verify true", 0, "OK: all 2")
}

func TestRedriveThatCannotCloseDeadLettersWarns(t *testing.T) {
	t.Parallel()
	const warning = "cannot close"
	in := newIncidents(t)
	for _, role := range []struct{ restrict, restore string }{
		{`REVOKE UPDATE ON outbox_relay FROM outbox_relay`, `GRANT UPDATE ON outbox_relay TO outbox_relay`},
		{`ALTER ROLE outbox_relay SET default_transaction_read_only = on`, `ALTER ROLE outbox_relay RESET default_transaction_read_only`},
	} {
		in.insert("k", 30_000)
		in.deliver()
		in.Exec(role.restrict)
		in.run(redrive, 0, "1 delivered", warning)
		in.Exec(role.restore)
		if output := in.run(redrive, 0, "nothing to resend"); strings.Contains(output, warning) {
			t.Errorf("after %s:\n%s", role.restore, output)
		}
		in.requireListed("")
	}

	skipped := in.insert("skipped", 30_000)
	in.insert("sent", 30_000)
	in.deliver()
	in.Exec(`REVOKE UPDATE ON outbox_relay FROM outbox_relay`)
	in.run(redrive+" -skip.id "+skipped, exitHuman, "1 delivered", "still open: 1")
	in.run("-resend position=1 -resend.confirm "+smallRequests, exitHuman, "1 dead-lettered", "warning: the pruner")
}

func TestRepeatedRedriveSendsNothingIfEventTimesAreAhead(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true, table: `CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload text,
		created_at timestamp NOT NULL DEFAULT (now() AT TIME ZONE 'UTC') + interval '50 minutes')`})
	topic, appendTime := r.slot+".events", "LogAppendTime"
	admin := kadm.NewClient(kafkatest.NewClient(t, kafkatest.Shared(t)))
	if _, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"message.timestamp.type": &appendTime}, topic); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"-route.topic.replacement=" + topic, "-table.field.event.timestamp=created_at",
		"-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + r.slot + ".dead",
	}
	p := r.stream(t, append(args, smallRequests)...)
	args = append(args, strings.Fields(redrive)...)
	r.run(t, `INSERT INTO outbox VALUES (gen_random_uuid(), 'a', 'k', 'T', repeat('x', 30000))`)
	r.db.AwaitConfirmed(t, r.slot, p.Done())
	r.launch(t, args...).MustEnd(t, 0, "1 delivered")
	r.run(t, `INSERT INTO outbox SELECT gen_random_uuid(), 'a', n, 'T', 'small' FROM generate_series(1, 3000) n`)
	r.db.AwaitConfirmed(t, r.slot, p.Done())
	r.launch(t, args...).MustEnd(t, 0, "nothing to resend")
}
