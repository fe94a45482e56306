package e2e_test

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// countingListener counts the bytes that a broker sends.
type countingListener struct {
	net.Listener
	sent *atomic.Int64
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return countingConn{Conn: conn, sent: l.sent}, nil
}

type countingConn struct {
	net.Conn
	sent *atomic.Int64
}

func (c countingConn) Write(data []byte) (int, error) {
	c.sent.Add(int64(len(data)))
	return c.Conn.Write(data)
}

// incidents is a deployment in polling mode, which has more queries than replication, with a broker that counts its bytes.
type incidents struct {
	*deployment.Deployment
	t         *testing.T
	bootstrap string
	sent      atomic.Int64
}

const (
	incidentDeadTopic = "dead"
	smallRequests     = "-max.request.size=20000"
	redrive           = "-resend dead-letters -resend.confirm"
)

func newIncidents(t *testing.T) *incidents {
	t.Helper()
	in := &incidents{t: t, Deployment: deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{
		"mode=polling", "errors.tolerance=all", "errors.deadletterqueue.topic.name=" + incidentDeadTopic, "batch.size=16384",
	}})}
	in.Exec(`DROP TRIGGER ledger ON outbox; ALTER TABLE outbox SET (autovacuum_enabled = false)`)
	in.bootstrap, _ = kafkatest.NewFake(t, 3, []string{in.Topic("public"), incidentDeadTopic},
		kfake.ListenFn(func(network, address string) (net.Listener, error) {
			listener, err := new(net.ListenConfig).Listen(t.Context(), network, address)
			return countingListener{Listener: listener, sent: &in.sent}, err
		}))
	return in
}

func (in *incidents) insert(key string, padding int) (id string) {
	in.t.Helper()
	return deployment.Query[string](in.Deployment, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), $1, $2, 'Changed', to_jsonb(repeat('x', $3))) RETURNING id::text`, in.AggregateType("public"), key, padding)
}

// deliver runs the relay until it has sent all rows.
func (in *incidents) deliver(options ...string) {
	in.t.Helper()
	relay := in.Relay(append(options, "-bootstrap.servers", in.bootstrap, smallRequests)...)
	in.Await(`SELECT done >= (SELECT max(position) FROM outbox) FROM outbox_relay`)
	relay.Stop(in.t)
}

// grow delivers further events. It returns in a later second, because a search uses the rows' times in whole seconds.
func (in *incidents) grow(rows int) {
	in.t.Helper()
	in.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), $1, n % 1000, 'Changed', '{}' FROM generate_series(1, $2::int) n`, in.AggregateType("public"), rows)
	in.deliver()
	in.awaitNextSecond()
}

func (in *incidents) awaitNextSecond() {
	in.t.Helper()
	in.Exec(`SELECT pg_sleep_until(date_trunc('second', clock_timestamp()) + interval '1 second')`)
}

// run runs a command, and checks its exit code and output.
func (in *incidents) run(args string, wantCode int, words ...string) (output string) {
	in.t.Helper()
	output, code := in.Shell("outbox-relay -config outbox.conf -bootstrap.servers " + in.bootstrap + " " + args)
	if code != wantCode {
		in.t.Fatalf("%s: exit code %d, want %d:\n%s", args, code, wantCode, output)
	}
	for _, word := range words {
		if !strings.Contains(output, word) {
			in.t.Errorf("%s: the output lacks %q:\n%s", args, word, output)
		}
	}
	return output
}

// reads is what a command has read.
type reads struct {
	buffers int64 // of the outbox and its indexes
	bytes   int64 // from Kafka
}

func (in *incidents) readSoFar() reads {
	in.t.Helper()
	// A backend reports its statistics when it exits.
	in.Await(`SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid())`)
	return reads{bytes: in.sent.Load(), buffers: deployment.Query[int64](in.Deployment,
		`SELECT heap_blks_read + heap_blks_hit + idx_blks_read + idx_blks_hit FROM pg_statio_user_tables WHERE relname = 'outbox'`)}
}

func (in *incidents) measure(args string, words ...string) reads {
	in.t.Helper()
	before := in.readSoFar()
	in.run(args, 0, words...)
	after := in.readSoFar()
	return reads{buffers: after.buffers - before.buffers, bytes: after.bytes - before.bytes}
}

func verifyID(id string) string { return fmt.Sprintf(`-verify "id = '%s'"`, id) }

func TestIncidentCommandsDoNotGrowWithTheOutbox(t *testing.T) {
	t.Parallel()
	const rows = 6000
	in := newIncidents(t)
	if in.Server.Major() < 15 {
		t.Skip("before PostgreSQL 15, statistics arrive with a delay")
	}
	old := in.insert("old", 0)
	in.insert("resent long ago", 30_000)
	in.insert("resent long ago", 0)
	in.deliver()
	in.run(redrive, 0, "2 delivered")
	in.awaitNextSecond()

	measure := func() map[string]reads {
		recent, dead := in.insert("recent", 0), in.insert("dead", 30_000)
		in.insert("dead", 0)
		in.deliver()
		defer in.Exec(`DELETE FROM outbox WHERE aggregateid = 'dead'`)
		return map[string]reads{
			"finding an old event":  in.measure(verifyID(old), "delivered"),
			"finding a new event":   in.measure(verifyID(recent), "delivered", "Searched topic"),
			"finding a dead letter": in.measure(verifyID(dead), "dead-lettered"),
			"redrive":               in.measure(redrive, "only in the dead-letter topic: 1.", "2 delivered"),
		}
	}
	in.grow(rows)
	small := measure()
	in.grow(9 * rows)
	for job, large := range measure() {
		t.Logf("%s: %+v, then %+v", job, small[job], large)
		if 2*large.buffers > 3*small[job].buffers || 2*large.bytes > 3*small[job].bytes {
			t.Errorf("%s reads more than 1.5 times as much from an outbox that is ten times as large", job)
		}
	}
}

func TestRedriveLeavesOutWhatItCannotSendAndReportsRemovedDeadLetters(t *testing.T) {
	t.Parallel()
	in := newIncidents(t)
	large := in.insert("large", 30_000)
	in.insert("large", 0)
	misrouted := in.insert("misrouted", 0)
	in.Exec(`UPDATE outbox SET aggregatetype = 'order item' WHERE aggregateid = 'misrouted'`)
	in.deliver()
	admin := newAdmin(t, in.bootstrap)
	ends := func() kadm.Offsets {
		listed, err := admin.ListEndOffsets(t.Context(), in.Topic("public"), incidentDeadTopic)
		if err != nil {
			t.Fatal(err)
		}
		return listed.Offsets()
	}

	before := fmt.Sprint(ends())
	in.run(redrive+" "+smallRequests, exitHuman, large, "RECORD_TOO_LARGE", misrouted, "not a valid topic name", "with an UPDATE")
	if after := fmt.Sprint(ends()); after != before {
		t.Errorf("the topics ended at %s, and now at %s", before, after)
	}
	in.run(redrive, exitHuman, "2 delivered, 0 dead-lettered", "events that still cannot be sent: 1;")
	in.Exec(`UPDATE outbox SET aggregatetype = $1 WHERE aggregateid = 'misrouted'`, in.AggregateType("public"))
	if output := in.run(redrive, 0, "1 delivered"); strings.Contains(output, "removed") {
		t.Errorf("no dead letter was removed, but the output is:\n%s", output)
	}
	if output := in.run(verifyID(misrouted), 0, "resent", "\nOK: "); !strings.HasPrefix(output, `id "`+misrouted) || strings.Contains(output, "ONLY IN KAFKA") {
		t.Errorf("the answer is not alone:\n%s", output)
	}

	expired := in.insert("expired", 30_000)
	in.deliver()
	if _, err := admin.DeleteRecords(t.Context(), kadm.Offsets{incidentDeadTopic: ends()[incidentDeadTopic]}); err != nil {
		t.Fatal(err)
	}
	in.run("-verify true", exitHuman, "1 missing", `not resent: 1 (id "`+expired, "-resend dead-letters")
	in.run(redrive, 0, "Kafka has removed", "1 delivered")
	in.run("-verify true", 0, "OK: all")

	const warning = "keeps their rows for"
	in.MustShell(`sed -i /pruner.retention/d outbox.conf`)
	if output := in.run("-check", 0); strings.Contains(output, warning) {
		t.Errorf("Kafka and the pruner both keep their data for seven days by default, but -check says:\n%s", output)
	}
	in.MustShell(`echo pruner.retention=720h >> outbox.conf`)
	in.run("-check", 0, warning+" 720h")
}

// A redrive that cannot find a dead letter's row would report it as gone, and never send it.
func TestRedriveFindsRowsByAnyKindOfID(t *testing.T) {
	t.Parallel()
	in := newIncidents(t)
	for _, tc := range []struct{ kind, id, options string }{
		{kind: "text", id: `it's "a\b"`},
		{kind: "bigint", id: "-9000000000"},
		{kind: "bytea", id: `\x00ff`},
		{kind: "text", id: "wrapped", options: "-header.converter=json"},
	} {
		in.Exec(`DELETE FROM outbox; ALTER TABLE outbox ALTER id DROP DEFAULT, ALTER id TYPE ` + tc.kind + ` USING NULL`)
		in.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
			VALUES ($1::text::`+tc.kind+`, $2, 'key', 'Changed', to_jsonb(repeat('x', 30000)))`, tc.id, in.AggregateType("public"))
		in.deliver(strings.Fields(tc.options)...)
		in.run(redrive+" "+tc.options, 0, "1 delivered")
	}

	// The rows with the lowest ids have no record, so they do not show that the header is not the id.
	const wrapped = "-header.converter=json"
	in.Exec(`DELETE FROM outbox; ALTER TABLE outbox ALTER aggregatetype DROP NOT NULL`)
	in.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT 'a' || n, CASE WHEN n > 1 THEN 'order item' END, 'other', 'Misrouted' || n, '{}'::jsonb FROM generate_series(1, 10) n
		UNION ALL SELECT 'b', $1, 'key', 'Large', to_jsonb(repeat('x', 30000))`, in.AggregateType("public"))
	in.deliver(wrapped)
	in.run(redrive+" "+wrapped, exitHuman, "1 delivered", "events that still cannot be sent: 10;")

	// The dead letter of a1, which had no topic at all, has the bare id. The others have the wrapped one.
	in.Exec(`UPDATE outbox SET aggregatetype = $1 WHERE aggregateid = 'other'`, in.AggregateType("public"))
	in.run(redrive+" "+wrapped, 0, "only in the dead-letter topic: 10.", "10 delivered")
}

func newAdmin(t *testing.T, bootstrap string) *kadm.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

func TestAuditOfManyRowsCountsLaterDuplicates(t *testing.T) {
	t.Parallel()
	in := newIncidents(t)
	in.grow(21)
	in.grow(12_000)
	in.run(`-resend "position <= 21" -resend.confirm`, 0, "21 delivered")
	in.run(`-verify "position <= 21" -verify.format json`, 0, `"duplicates": 21`)
	in.run(`-verify "position = 22"`, 0, "\nOK: ")
}
