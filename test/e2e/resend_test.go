package e2e_test

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// resent reads the topics until n records came that were sent again on purpose, and returns their ids in order.
func (r *rig) resent(t testing.TB, n int, topics ...string) []string {
	t.Helper()
	again := func(all []*kgo.Record) (ids []string) {
		for _, k := range all {
			if kafkatest.Header(k, "__outbox_relay.resent") == "true" {
				ids = append(ids, kafkatest.Header(k, "id"))
			}
		}
		return ids
	}
	return again(kafkatest.Read(t, kafkatest.Shared(t).Addrs(), func(all []*kgo.Record) bool { return len(again(all)) >= n }, topics...))
}

// TestSentAgainBesideTheRelay sends events again while writers write and a relay streams, which notices nothing: it
// loses nothing, keeps the order of first appearances, and is not fenced.
func TestSentAgainBesideTheRelay(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{})
	p := r.stream(t)
	w := r.write(t, load.Config{MaxRows: 10, RowsPerSecond: 500, Seed: 7})
	w.await(t, 1000)
	before := len(p.Stderr())
	again := r.launch(t, "-resend", "aggregatetype = '"+r.types[0]+"'", "-snapshot.order.by", "aggregateid, id", "-resend.confirm")
	again.MustEnd(t, 0, "resend complete, all events are acknowledged")
	w.await(t, 500)
	w.stop()
	if !strings.Contains(again.Stdout(), r.topics()[0]) || strings.Contains(again.Stdout(), r.topics()[1]) {
		t.Errorf("it does not tell the topics:\n%s", again.Stdout())
	}
	report := r.finish(t, p, r.committed(t))
	if strings.Contains(p.Stderr()[before:], `"level":"warn"`) {
		t.Errorf("the relay that streams has noticed:\n%s", p.Tail(20))
	}
	nothingLost(t, report)
	if report.ExactlyOnce() == nil {
		t.Error("nothing came a second time")
	}
}

// TestSentAgainInOrderAndApart: a table with columns of its own, and another topic.
func TestSentAgainInOrderAndApart(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{bare: true, table: `CREATE TABLE outbox (at int, event_id uuid, aggregatetype text, aggregateid text, type text, payload text)`})
	ids := []string{outbox.NewID(), outbox.NewID(), outbox.NewID()}
	for _, at := range []int{2, 0, 1} { // the slot is not even there
		r.run(t, `INSERT INTO outbox VALUES ($1, $2, $3, 'k', 'Changed', 'x')`, at, ids[at], r.types[0])
	}
	apart := "again." + r.topics()[0]
	kafkatest.Topic(t, kafkatest.Shared(t), apart, 1)
	args := []string{"-table.field.event.id", "event_id", "-resend", "payload = 'x' -- all", "-resend.topic.prefix", "again.", "-snapshot.order.by", "at"}
	r.launch(t, args...).MustEnd(t, exitConfig, "nothing was sent", "-resend.confirm")
	r.launch(t, append(args, "-resend.confirm")...).MustEnd(t, 0)
	if got := r.resent(t, 3, apart); !slices.Equal(got, ids) {
		t.Errorf("sent again: %v, want %v", got, ids)
	}
	once(t, r.judge(t, nil)) // the events' own topics are empty
}

// TestSendingAgainSaysWhatIsWrong: before anything is sent.
func TestSendingAgainSaysWhatIsWrong(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{table: laxTable})
	weak, bad := r.slot+"_weak", outbox.NewID()
	r.run(t, `CREATE ROLE `+weak+` LOGIN`)
	defer r.run(t, `DROP ROLE `+weak)
	r.run(t, `INSERT INTO outbox VALUES (gen_random_uuid(), $2, 'k', 'Changed', 'good'), ($1, NULL, 'k', 'Changed', 'bad')`, bad, r.types[0])
	tests := []struct {
		name  string
		args  []string
		code  int
		words []string
	}{
		{"unknown column", []string{"-resend", "created > now()"}, exitConfig, []string{`column "created" does not exist`}},
		{"more than a condition", []string{"-resend", "true); COMMIT; DELETE FROM outbox; SELECT (1"}, exitConfig, []string{"multiple commands"}},
		{"no condition", []string{"-resend", ""}, exitConfig, []string{"-resend"}},
		{"no right to read", []string{"-resend", "true", "-database.user", weak}, exitConfig, []string{"GRANT SELECT"}},
		{"an event of which no record can be made", []string{"-resend", "true"}, exitHuman, []string{"row 2 ", "aggregatetype", "-skip.id " + bad}},
		{"messages", []string{"-resend", "true", "-message.prefix.include.list", "x"}, exitConfig, []string{"only in the WAL"}},
		{"no row", []string{"-resend", "false"}, 0, nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r.launch(t, append(test.args, "-resend.confirm")...).MustEnd(t, test.code, test.words...)
		})
	}
	once(t, r.judge(t, nil))
	r.launch(t, "-resend", "true", "-skip.id", bad, "-resend.confirm").MustEnd(t, 0)
	r.resent(t, 1, r.topics()...)
}

// The slot has nothing to do with what is sent again: to advance it would skip events that were never sent.
func TestSendingAgainNeverAdvisesToMoveTheSlot(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{table: laxTable})
	large := outbox.NewID()
	r.run(t, `INSERT INTO outbox VALUES ($1, $2, 'k', 'Changed', repeat('x', 2000000))`, large, r.types[0])
	p := r.launch(t, "-resend", "true", "-resend.confirm")
	p.MustEnd(t, exitHuman, "-skip.id "+large)
	if strings.Contains(p.Stderr(), "pg_replication_slot_advance") {
		t.Error(p.Tail(3))
	}
}

// TestSendingAgainIsStopped while no broker is there: it waits for one, and then says how far it has come.
func TestSendingAgainIsStopped(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{dead: true})
	r.insert(t, "k")
	p := r.launch(t, "-resend", "true", "-resend.confirm", "-shutdown.timeout", "100ms")
	if _, err := p.WaitLog(wait.Context(t, patience), 0, procs.Field("level", "warn")); err != nil {
		t.Fatal(err)
	}
	p.Send(t, syscall.SIGINT)
	p.MustEnd(t, exitRestart, "0 of 1 events were resent")
}

// TestPartitionedTableIsPolled and sends its events again: those that the relay has not sent yet are left to it.
func TestPartitionedTableIsPolled(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{table: `CREATE TABLE outbox (id uuid, aggregatetype text, aggregateid text, type text, payload text) PARTITION BY HASH (aggregateid);
		CREATE TABLE outbox_0 PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 0); CREATE TABLE outbox_1 PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 1)`})
	sql := r.launch(t, "-mode", "polling", "-print-ddl=partitioned")
	sql.MustEnd(t, 0)
	for _, statement := range strings.Split(sql.Stdout(), "\n\n") {
		r.db.Exec(t, statement)
	}
	p := r.stream(t, "-mode", "polling")
	rows := r.insert(t, "a", "b", "c", "d", "a")
	once(t, r.finish(t, p, rows))
	if line := p.Await(t, 0, "stopped, everything relayed is confirmed"); !strings.Contains(line.Text, "public.outbox 5") {
		t.Errorf("it does not say how far it came: %s", line.Text)
	}
	late := r.insert(t, "a")
	again := r.launch(t, "-resend", "true -- all", "-resend.confirm") // without -mode: the progress table knows
	again.MustEnd(t, 0)
	if want := "in the order of \"position\".\n"; !strings.Contains(again.Stdout(), want) {
		t.Errorf("no %q in:\n%s", want, again.Stdout())
	}
	for _, id := range r.resent(t, len(rows), r.topics()...) {
		if !slices.ContainsFunc(rows, func(row judge.Committed) bool { return row.ID == id }) {
			t.Errorf("event %s was sent again, which the relay has not sent yet", id)
		}
	}
	nothingLost(t, r.finish(t, r.stream(t, "-mode", "polling"), append(rows, late...)))
}
