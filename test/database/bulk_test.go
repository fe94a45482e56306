package database_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	shortMaxAge    = "-ready.max-age=2s"
	behindReason   = "has not been received"
	delayedMessage = "PostgreSQL is delaying new events"
	resumedMessage = "PostgreSQL no longer delays new events"

	bulkSQL       = `INSERT INTO other SELECT generate_series(1, 600000)`
	senderIdleSQL = `SELECT count(*) = 1 FROM pg_stat_activity WHERE lower(wait_event) = 'walsenderwaitforwal' AND query LIKE 'START_REPLICATION%'
		AND EXISTS (SELECT FROM outbox_relay WHERE owner LIKE '% streaming from %' AND version > 0)`
)

func besideOtherTable(t *testing.T, options ...string) *deployment.Deployment {
	t.Helper()
	server := pgserver.Config{Settings: map[string]string{"autovacuum": "off", "logical_decoding_work_mem": "1MB"}}
	d := deployment.Recommended(t, deployment.Config{Server: server, FakeKafka: true, Options: options})
	d.Exec(`CREATE TABLE other (n int)`)
	return d
}

// throttleWalsender lets the walsender run for only a moment at a time, as if each transaction were far larger.
func throttleWalsender(t *testing.T, d *deployment.Deployment) (pid int, release func()) {
	t.Helper()
	pid = deployment.Query[int](d, `SELECT active_pid FROM pg_replication_slots`)
	signal := func(sig syscall.Signal) {
		if err := syscall.Kill(pid, sig); err != nil {
			t.Errorf("signal the walsender: %v", err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), deployment.Timeout)
	var running sync.WaitGroup
	signal(syscall.SIGSTOP)
	running.Go(func() {
		defer signal(syscall.SIGCONT)
		for backoff.Sleep(ctx, 500*time.Millisecond) == nil {
			signal(syscall.SIGCONT)
			<-time.After(time.Millisecond)
			signal(syscall.SIGSTOP)
		}
	})
	release = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(release)
	return pid, release
}

func TestBulkJobMakesRelayNotReady(t *testing.T) {
	t.Parallel()
	for _, recovers := range []string{"slot.recover=true", "slot.recover=false"} {
		t.Run(recovers, func(t *testing.T) {
			t.Parallel()
			d := besideOtherTable(t, recovers)
			leader := d.Relay(shortMaxAge).Listening(t)
			d.Await(senderIdleSQL)
			standby := d.Relay(shortMaxAge).Listening(t)
			standby.AwaitStatus(t, "it stands by", func(s proctest.Status) bool { return s.State == "waiting_for_slot" })
			job := d.Connect()
			run := func(sql string) {
				if _, err := job.Exec(d.Context(), sql); err != nil {
					t.Fatal(err)
				}
			}
			run(`BEGIN; ` + bulkSQL)
			d.Await(`SELECT count(*) > 0 FROM pg_stat_replication WHERE sent_lsn >= $1::text::pg_lsn`, deployment.Query[string](d, `SELECT pg_current_wal_flush_lsn()::text`))
			leader.AwaitReady(t)
			walsender, release := throttleWalsender(t, d)
			run(`COMMIT; ` + d.InsertSQL())

			leader.AwaitRed(t, deployment.Timeout, behindReason, "large transaction", "docs/runbook.md#bulk-jobs")
			leader.Await(t, 0, delayedMessage)
			if status := leader.Get(t, "/status"); !strings.Contains(status, `"`+delayedMessage+`."`) {
				t.Errorf("the status page's headline does not give the cause:\n%s", status)
			}
			if code, _, err := procs.Get(d.Context(), leader.Addr, "/livez"); code != http.StatusOK {
				t.Errorf("/livez returns %d, %v", code, err)
			}
			// No other relay could do better, so nothing may replace this one.
			if _, err := procs.WaitStatus(d.Context(), leader.Addr, "/availablez", http.StatusOK); err != nil {
				t.Errorf("/availablez: %v", err)
			}
			leader.AwaitRed(t, deployment.Timeout, behindReason)
			if len(d.Consumer.Records()) != 0 {
				t.Fatal("the event has arrived, so PostgreSQL was not slow enough")
			}

			mark := leader.Mark()
			release()
			d.AwaitDelivery()
			leader.Await(t, mark, resumedMessage)
			if now := deployment.Query[int](d, `SELECT active_pid FROM pg_replication_slots`); now != walsender {
				t.Errorf("the session has ended:\n%s", leader.Tail(20))
			}
			// On a busy machine, reading the job's WAL before its commit can be a delay of its own.
			for stall := range strings.SplitSeq(leader.Stderr()+standby.Stderr(), resumedMessage) {
				if strings.Count(stall, delayedMessage) > 1 {
					t.Errorf("one delay was logged more than once:\n%s", stall)
				}
			}
		})
	}
}

// The runbook's advice is to commit in batches, or to poll.
func TestBulkJobAdviceKeepsEventsFlowing(t *testing.T) {
	t.Parallel()
	t.Run("batches", func(t *testing.T) {
		t.Parallel()
		d := besideOtherTable(t)
		relay := d.Relay().Listening(t)
		d.Await(senderIdleSQL)
		for range 10 { // each event arrives before the job goes on, and after the replay of only one batch
			d.Exec(`INSERT INTO other SELECT generate_series(1, 5000)`)
			d.Exec(d.InsertSQL())
			d.AwaitDelivery()
		}
		if spilled := deployment.Query[int64](d, `SELECT spill_txns FROM pg_stat_replication_slots`); spilled != 0 {
			t.Errorf("PostgreSQL has spilled %d batches to disk", spilled)
		}
		relay.AwaitReady(t)
	})
	t.Run("polling", func(t *testing.T) {
		t.Parallel()
		d := besideOtherTable(t)
		streaming := d.Relay().Listening(t)
		d.Await(senderIdleSQL)
		streaming.Stop(t)
		relay := d.Relay(shortMaxAge, "-mode=polling").Listening(t)
		relay.Await(t, 0, "mode changed")
		d.DropSlot()
		d.Exec(bulkSQL)
		d.Exec(d.InsertSQL())
		d.AwaitDelivery()
		relay.AwaitReady(t)
	})
}

// requireNotBehind watches a relay until WAL that the server has now would be overdue with shortMaxAge: the next
// sample finds that WAL, and the one after it is five seconds later. meanwhile may be nil.
func requireNotBehind(t *testing.T, relay *proctest.Relay, situation string, meanwhile func()) {
	t.Helper()
	began := time.Now()
	var first time.Time
	wait.Until(t, deployment.Timeout, "two samples "+situation, func(context.Context) error {
		if meanwhile != nil {
			meanwhile()
		}
		var status struct {
			Ready    bool   `json:"ready"`
			NotReady string `json:"not_ready"`
			Catalog  struct {
				SampledAt time.Time `json:"sampled_at"`
				Error     string    `json:"error"`
			} `json:"catalog"`
		}
		if err := json.Unmarshal([]byte(relay.Get(t, "/status")), &status); err != nil {
			return err
		}
		if strings.Contains(status.NotReady, behindReason) {
			t.Fatalf("%s: %s", situation, status.NotReady)
		}
		sampled := status.Catalog.SampledAt
		if status.Catalog.Error != "" {
			sampled = time.Now()
		}
		if first.IsZero() && sampled.After(began) {
			first = sampled
		}
		if first.IsZero() || sampled.Sub(first) < 5*time.Second || !status.Ready {
			return fmt.Errorf("the status is %+v", status)
		}
		return nil
	})
}

func TestHealthyServerIsNotReportedAsBehind(t *testing.T) {
	t.Parallel()
	d := besideOtherTable(t)
	relay := d.Relay(shortMaxAge).Listening(t)
	d.Await(senderIdleSQL)
	if err := d.Server.Restart(d.Context(), pgserver.Fast); err != nil {
		t.Fatal(err)
	}
	d.Await(senderIdleSQL)
	requireNotBehind(t, relay, "after a restart", nil)
	d.Exec(`SELECT pg_switch_wal()`)
	requireNotBehind(t, relay, "after a segment switch", nil)
	d.Exec(`SET synchronous_commit = off; INSERT INTO other VALUES (1)`)
	requireNotBehind(t, relay, "after an asynchronous commit", nil)

	// The WAL writer flushes only complete pages of an open transaction, so the WAL ends inside a record.
	open := d.Connect()
	if _, err := open.Exec(d.Context(), `BEGIN; SELECT pg_logical_emit_message(true, 'other', repeat('x', 50000))`); err != nil {
		t.Fatal(err)
	}
	requireNotBehind(t, relay, "while a transaction is open", nil)
	requireNotBehind(t, relay, "on a busy server", func() { d.Exec(`INSERT INTO other SELECT generate_series(1, 500)`) })
	d.RequireDelivered()
}

func TestUnusableWALPositionIsNotReportedAsBehind(t *testing.T) {
	t.Parallel()
	d := besideOtherTable(t)
	d.Exec(`ALTER FUNCTION pg_current_wal_lsn RENAME TO true_wal_lsn;
		CREATE FUNCTION pg_catalog.pg_current_wal_lsn() RETURNS pg_lsn LANGUAGE sql AS 'SELECT true_wal_lsn() + 1000000';
		CREATE ROLE relays REPLICATION ROLE outbox_relay; GRANT ALL ON ALL TABLES IN SCHEMA public TO relays;
		GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO relays; ALTER ROLE outbox_relay SET role = relays`) // this hides the walsender
	relay := d.Relay(shortMaxAge).Listening(t)
	d.Await(senderIdleSQL)
	requireNotBehind(t, relay, "with positions that the stream never reaches", nil)
	deployment.DB(d.Server).RejectFunctions(t, "^pg_current_wal_lsn$")
	relay.Await(t, 0, "cannot look up the slot")
	requireNotBehind(t, relay, "without a position", nil)
	d.Exec(d.InsertSQL())
	d.AwaitDelivery()
}

func TestDecodingOnStandbyIsNotReportedAsBehind(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 16)})
	r := newRigOn(t, server, outboxTable, `CREATE PUBLICATION outbox_relay FOR TABLE outbox`, `CREATE ROLE relay LOGIN REPLICATION`)
	standby := standbyOf(t, server, map[string]string{"hot_standby_feedback": "on"})
	r.dsn = strings.Replace(standby.DSN(r.db.Name), "postgres@", "relay@", 1) + "&target_session_attrs=standby"
	relay := r.launch(t, "-slot.create", shortMaxAge).Listening(t)
	wait.Until(t, deployment.Timeout, "the slot is created", func(ctx context.Context) error {
		r.db.Exec(t, `SELECT pg_log_standby_snapshot()`)
		status, err := relay.Status(ctx)
		if err == nil && status.State != "streaming" {
			err = errors.New(status.State)
		}
		return err
	})
	r.insert(t, "r1")
	r.db.Exec(t, `SELECT pg_switch_wal()`)
	requireNotBehind(t, relay, "on a standby server", nil)
	r.records(t, "r1")
}
