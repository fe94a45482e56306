package runbook_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

var smallWALLimit = deployment.Config{Server: pgserver.Config{Settings: map[string]string{"max_slot_wal_keep_size": "512MB"}}}

func testHeadroomQuery(t *testing.T, s *section) {
	o := newOperator(t, s, smallWALLimit)
	o.requireOutput("outbox_relay", "reserved", " MB")
}

func testRaiseWALLimit(t *testing.T, s *section) {
	const outOfDanger = `SELECT safe_wal_size > 2^30 FROM pg_replication_slots`
	o := newOperator(t, s, smallWALLimit)
	if deployment.Query[bool](o.Deployment, outOfDanger) {
		t.Fatal("the slot is not in danger")
	}
	o.next()
	o.Await(outOfDanger)
	o.RequireDelivered()
}

// The limits also apply to the server's other slots, and to the role's other programs.
func TestLimitsAreNeverLowered(t *testing.T) {
	t.Parallel()
	const (
		walLimit  = `SELECT setting::int FROM pg_file_settings WHERE name = 'max_slot_wal_keep_size' ORDER BY seqno DESC LIMIT 1`
		roleLimit = `SELECT rolconnlimit FROM pg_roles WHERE rolname = 'outbox_relay'`
		setWAL    = `ALTER SYSTEM SET max_slot_wal_keep_size = %d`
		high      = 500_000
		unlimited = -1
	)
	o := &operator{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}), t: t}
	production := o.find(pageSection(t, "production.md", "3. Prepare the servers").blocks[0].text, `psql .*`)
	for _, c := range []struct {
		script, set, query string
		before, want       int
	}{
		{production, setWAL, walLimit, high, high},
		{findSection(t, "OutboxRelaySlotInDanger").blocks[0].text, setWAL, walLimit, high, high + 20*1024},
		{findSection(t, "OutboxRelaySlotInDanger").blocks[0].text, setWAL, walLimit, unlimited, unlimited},
		{findSection(t, "OutboxRelaySlotUnobserved").blocks[0].text, `ALTER ROLE outbox_relay CONNECTION LIMIT %d`, roleLimit, high, high + 10},
		{findSection(t, "OutboxRelaySlotUnobserved").blocks[0].text, `ALTER ROLE outbox_relay CONNECTION LIMIT %d`, roleLimit, unlimited, unlimited},
	} {
		o.Exec(fmt.Sprintf(c.set, c.before))
		o.Exec(`SELECT pg_reload_conf()`)
		if c.set == setWAL {
			o.Await(`SELECT setting::int = $1 FROM pg_settings WHERE name = 'max_slot_wal_keep_size'`, c.before)
		}
		o.MustShell(c.script)
		if got := deployment.Query[int](o.Deployment, c.query); got != c.want {
			t.Errorf("the limit %d became %d, want %d, after\n%s", c.before, got, c.want, c.script)
		}
	}
	o.MustShell(production)
	o.Await(`SELECT current_setting('max_slot_wal_keep_size') = '50GB'`)
}

func testReleaseSlot(t *testing.T, s *section) {
	o := newOperator(t, s, deployment.Config{})
	o.Exec(`ALTER ROLE outbox_relay SET wal_sender_timeout = '1h'`)
	o.restartRelay()
	o.relay.Send(t, syscall.SIGSTOP)
	standby := o.Relay().Listening(t)
	standby.Await(t, 0, "waiting for the replication slot")
	o.next()
	standby.AwaitReady(t)
	o.RequireDelivered()
}

func testEndLongTransaction(t *testing.T, s *section) {
	o := newOperator(t, s, deployment.Config{Server: pgserver.Config{Settings: map[string]string{"max_prepared_transactions": "1"}}})
	o.Exec(`BEGIN; ` + o.InsertSQL() + `; PREPARE TRANSACTION 'forgotten'`)
	conn := o.Connect()
	_, err := conn.Exec(o.Context(), `BEGIN; `+o.InsertSQL())
	o.must(err)
	pid := fmt.Sprint(conn.PgConn().PID())
	second := o.Relay("-slot.name", "second", "-slot.create", "-slot.recover=false", "-transactional.id=",
		"-progress.table", "none", "-snapshot.mode", "no_data",
		"-route.topic.replacement", o.Topic("second")).Listening(t)
	second.Await(t, 0, "a new replication slot or a snapshot is blocked by a prepared transaction; resolve it through its transaction manager")

	o.requireOutput(pid, "idle in transaction", "forgotten")
	o.Exec(`ROLLBACK PREPARED 'forgotten'`)
	second.Await(t, 0, "a new replication slot or a snapshot is blocked by an open transaction")
	o.set("PID", pid)
	o.next()
	second.Await(t, 0, "streaming")
	o.RequireDelivered()
}

func testRaiseConnectionLimit(t *testing.T, s *section) {
	o := newOperator(t, s, deployment.Config{})
	o.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 1`)
	o.Exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'outbox_relay' 
		AND pid NOT IN (SELECT active_pid FROM pg_replication_slots)`)
	wait.Until(t, deployment.Timeout, "the monitoring connection is rejected", func(context.Context) error {
		if !strings.Contains(o.Server.LogTail(20), "too many connections for role") {
			return errors.New("it is not in the server's log")
		}
		return nil
	})
	const sampled = "slot_sampled_timestamp_seconds"
	before := o.metric(sampled)
	o.next()
	o.awaitMetricAbove(sampled, before)
	o.RequireDelivered()
}

func testStopPublishingUpdates(t *testing.T, s *section) {
	const (
		ignored = "ignored_changes_total"
		update  = `UPDATE outbox SET type = 'Processed' WHERE id = (SELECT id FROM outbox LIMIT 1)`
	)
	o := newOperator(t, s, deployment.Config{})
	o.Exec(`ALTER PUBLICATION outbox_relay SET (publish = 'insert, update')`)
	o.Exec(update)
	o.awaitMetricAbove(ignored, 0)
	o.next()
	o.Exec(update)
	o.RequireDelivered()
	if n := o.metric(ignored); n != 1 {
		t.Errorf("%v updates were published, want only the first", n)
	}
}

func (o *operator) awaitMetricAbove(name string, limit float64) {
	o.t.Helper()
	wait.Until(o.t, deployment.Timeout, fmt.Sprint(name, " exceeds ", limit), func(context.Context) error {
		if value := o.metric(name); value <= limit {
			return fmt.Errorf("it is %v", value)
		}
		return nil
	})
}
