package stuck_test

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// These tests ask whether PostgreSQL can do its own work while a relay's queue and its replication socket are full.

const (
	// promisedRelease is the longest time for which PostgreSQL may wait for the relay.
	promisedRelease = 15 * time.Second

	smallQueue   = 100
	walsenderSQL = `(SELECT active_pid FROM pg_replication_slots WHERE slot_name = 'outbox_relay')`
)

var smallQueueOption = fmt.Sprint("max.queue.size=", smallQueue)

// fillSocket commits large events until the walsender on a server has stopped in a write. A walsender also waits briefly for a
// relay that reads, and each status update wakes it to try again. So the wait must outlast an update, without progress.
func fillSocket(t *testing.T, d *deployment.Deployment, server *pgserver.Server) {
	t.Helper()
	const batch = 50
	writer, watcher := d.Connect(), deployment.DB(server).Connect(t)
	var written int
	var stoppedAt string
	var stoppedSince time.Time
	err := wait.Poll(d.Context(), pollInterval/2, func(ctx context.Context) error {
		var waiting bool
		var sent string
		var updated time.Time
		err := watcher.QueryRow(ctx, `SELECT coalesce(wait_event ILIKE 'WalSenderWriteData', false), sent_lsn::text, reply_time
			FROM pg_stat_replication JOIN pg_stat_activity USING (pid) WHERE pid = `+walsenderSQL).Scan(&waiting, &sent, &updated)
		if err != nil {
			return err
		}
		if !waiting || sent != stoppedAt {
			stoppedAt, stoppedSince = sent, time.Now()
		}
		if updated.Sub(stoppedSince) >= time.Second {
			return nil
		}
		if !waiting {
			written += batch
			err = writeLargeEvents(ctx, writer, d.AggregateType(healthy), written-batch+1, written)
		}
		return cmp.Or(err, fmt.Errorf("the socket is not full after %d events", written))
	})
	if err != nil {
		t.Fatal(err)
	}
}

func writeLargeEvents(ctx context.Context, conn *pgx.Conn, aggregateType string, first, last int) error {
	_, err := conn.Exec(ctx, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), $1, 'large-' || n % 10, 'Changed', jsonb_build_object('version', n, 'padding', repeat('x', 20000))
		FROM generate_series($2::int, $3::int) n`, aggregateType, first, last)
	return err
}

// requireLimitFreesWAL lets the slot pass max_slot_wal_keep_size. One checkpoint must then remove the WAL that the slot has retained.
func requireLimitFreesWAL(t *testing.T, d *deployment.Deployment) {
	t.Helper()
	oldest := deployment.Query[string](d, `SELECT pg_walfile_name(restart_lsn) FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`)
	d.Exec(`ALTER SYSTEM SET max_slot_wal_keep_size = '32MB'`)
	d.Exec(`SELECT pg_reload_conf()`)
	d.Await(`SELECT current_setting('max_slot_wal_keep_size') = '32MB'`)
	for range 4 {
		d.Exec(`SELECT pg_logical_emit_message(false, 'filler', ''), pg_switch_wal()`)
	}
	began := time.Now()
	d.Exec(`CHECKPOINT`)
	timed.AtMost(t, "the checkpoint", time.Since(began), promisedRelease)
	if deployment.Query[bool](d, `SELECT EXISTS (SELECT FROM pg_ls_waldir() WHERE name = $1)`, oldest) {
		t.Fatalf("the checkpoint has kept the WAL file %s", oldest)
	}
}

func TestCheckpointFreesWALWhileTheSocketIsFull(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{smallQueueOption}})
	relay := launchRelay(t, d, "-config=outbox.conf", "-database.url="+directURL(d.Server))
	relay.AwaitSlot(t)
	d.SetKafkaDown(true)
	fillSocket(t, d, d.Server)
	relay.AwaitUnacked(t, smallQueue)

	requireLimitFreesWAL(t, d)
}

// directURL bypasses the deployment's proxy, whose buffers would add to those of the socket.
func directURL(server *pgserver.Server) string {
	return fmt.Sprintf("postgres://outbox_relay@127.0.0.1:%d/%s?sslmode=disable", server.Port(), deployment.DB(server).Name)
}

func TestOutageBeyondTheWALLimitNeedsNoOperator(t *testing.T) {
	// A canceled walsender sends an ERROR, and cannot be terminated while it does. The limit alone causes a FATAL.
	paths := startKafka(t, 2)
	for i, canceled := range []bool{false, true} {
		t.Run(fmt.Sprint("canceled=", canceled), func(t *testing.T) {
			t.Parallel()
			r := newRig(t, cell{unreachableKafka, &incident{}}, paths[i])
			unreachableKafka.begin(r)
			fillSocket(t, r.Deployment, r.Server)
			if canceled {
				walsender := deployment.Query[int](r.Deployment, `SELECT `+walsenderSQL)
				r.Exec(`SELECT pg_cancel_backend($1)`, walsender)
				r.Await(`SELECT `+walsenderSQL+` <> $1`, walsender)
				r.awaitOneSender()
			}

			requireLimitFreesWAL(t, r.Deployment)
			r.awaitWrites()
			r.awaitRecovery()
			r.awaitOneSender()

			unreachableKafka.end(r)
			r.catchUpAndStop()
			r.requireDelivered()
		})
	}
}

func TestStandbyServerReplaysPastAConflictWhileTheSocketIsFull(t *testing.T) {
	t.Parallel()
	d := deployment.New(t, deployment.Config{
		Server:    pgserver.Config{Major: pgtest.MajorSince(t, 16)},
		FakeKafka: true,
		Options:   []string{smallQueueOption},
	})
	standby := startStandbyServer(t, d.Server)
	relay := launchRelay(t, d, "-config=outbox-relay.conf", "-slot.create", "-database.url="+directURL(standby)+"&target_session_attrs=standby")
	wait.Until(t, deployment.Timeout, "the relay streams", func(ctx context.Context) error {
		d.Exec(`SELECT pg_log_standby_snapshot()`) // the slot's creation waits for one
		status, err := relay.Status(ctx)
		if err == nil && !status.Ready {
			err = fmt.Errorf("it reports %+v", status)
		}
		return err
	})
	d.SetKafkaDown(true)
	fillSocket(t, d, standby)
	relay.AwaitUnacked(t, smallQueue)

	// Without hot_standby_feedback, the vacuum removes catalog rows that the slot needs.
	d.Exec(`CREATE TABLE dropped ()`)
	d.Exec(`DROP TABLE dropped`)
	d.Exec(`VACUUM pg_class`)
	d.Exec(`CREATE TABLE later ()`)
	d.AwaitOn(standby, `SELECT to_regclass('later') IS NOT NULL`)
	d.AwaitOn(standby, `SELECT conflicting FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`)

	// The slot is lost, but the events before the walsender's error are not.
	d.SetKafkaDown(false)
	relay.MustEnd(t, exitOperator)
	if err := d.Consumer.ReadAll(d.Context()); err != nil {
		t.Fatal(err)
	}
	report := judge.Judge(d.Committed(), d.Consumer.Records())
	for _, event := range report.Missing {
		if event.Seq <= smallQueue {
			t.Fatalf("the queued event %+v has not arrived", event)
		}
	}
	report.Missing = nil
	if err := report.AtLeastOnce(); err != nil {
		t.Error(err)
	}
}

// startStandbyServer returns a physical standby. It restarts the primary in order to copy it.
func startStandbyServer(t *testing.T, primary *pgserver.Server) *pgserver.Server {
	t.Helper()
	ctx := wait.Context(t, deployment.Timeout)
	if err := primary.Stop(ctx, pgserver.Fast); err != nil {
		t.Fatal(err)
	}
	standby, err := primary.Copy(ctx, pgserver.Config{
		Files:    map[string][]byte{"standby.signal": nil},
		Settings: map[string]string{"primary_conninfo": fmt.Sprintf("host=127.0.0.1 port=%d user=postgres", primary.Port())},
	}, false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := standby.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := primary.Start(ctx); err != nil {
		t.Fatal(err)
	}
	return standby
}
