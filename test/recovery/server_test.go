package recovery_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// newStandby must be called before the relay starts, because it restarts the primary.
func (r *rig) newStandby() *pgserver.Server {
	r.t.Helper()
	r.must(r.Server.Stop(r.Context(), pgserver.Fast))
	standby, err := r.Server.Copy(r.Context(), pgserver.Config{
		Files:    map[string][]byte{"standby.signal": nil},
		Settings: map[string]string{"primary_conninfo": r.AdminURL(), "wal_retrieve_retry_interval": "100ms"},
	}, false)
	r.must(err)
	r.t.Cleanup(func() { r.must(standby.Close()) })
	r.must(r.Server.Start(r.Context()))
	return standby
}

func (r *rig) awaitReplay(standby *pgserver.Server) {
	r.t.Helper()
	end := deployment.Query[string](r.Deployment, `SELECT pg_current_wal_lsn()::text`)
	r.AwaitOn(standby, `SELECT pg_last_wal_replay_lsn() >= $1::text::pg_lsn`, end)
}

func (r *rig) promote(standby *pgserver.Server) {
	r.t.Helper()
	deployment.DB(standby).Exec(r.t, `SELECT pg_promote()`)
	r.SwitchTo(standby)
}

func TestStandbyPromoted(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := setUp(t, deployment.Config{Server: server, FakeKafka: true})
		standby := r.newStandby()
		r.begin()
		r.survive("slot_missing", func() {
			r.Outage(func() {
				r.awaitReplay(standby)
				r.must(r.Server.Kill())
				r.promote(standby)
			})
		})
		r.RequireDelivered()
	})
}

// The new primary reuses positions that the relay has checkpointed on the old one. That is safe
// only because the checkpoint goes back in time with the table.
func TestLaggingStandbyPromoted(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := setUp(t, deployment.Config{Server: server, FakeKafka: true})
		standby := r.newStandby()
		r.begin()
		r.awaitReplay(standby)
		r.must(standby.Stop(r.Context(), pgserver.Fast))
		for range 4 { // well beyond the 32 values that a sequence logs ahead
			r.AwaitWrites()
		}
		r.awaitCheckpoint()
		r.survive("slot_missing", func() {
			r.must(r.Server.Kill())
			r.must(standby.Start(r.Context()))
			r.promote(standby)
		})
		report := r.Judge()
		if len(report.Foreign) == 0 {
			t.Error("the standby did not lag")
		}
		report.Foreign = nil // delivered, and then forgotten by the database
		r.must(report.AtLeastOnce())
	})
}

func completeBinaries(t *testing.T, major int) *pgserver.Binaries {
	t.Helper()
	need.FullSuite(t, "pg_upgrade and pg_dump")
	binaries, err := pgserver.FindComplete(wait.Context(t, 10*time.Minute), major)
	if err != nil {
		t.Fatal(err)
	}
	if binaries.Major != major {
		t.Logf("using PostgreSQL %d: version %d with pg_upgrade and pg_dump is not installed, and neither is micromamba", binaries.Major, major)
	}
	return &binaries
}

func TestMajorUpgrade(t *testing.T) {
	t.Parallel()
	from, to := pgtest.UpgradeBinaries(t, oldestMajor, newestMajor)
	r := setUp(t, deployment.Config{Server: pgserver.Config{Binaries: &from}, FakeKafka: true})
	r.begin()
	r.awaitPruned()
	r.survive("slot_missing", func() {
		r.Outage(func() {
			if from.Major >= 17 { // these refuse to migrate a slot that has not been drained
				r.DropSlot()
			}
			r.must(r.Server.Stop(r.Context(), pgserver.Fast))
			r.must(r.Server.Upgrade(r.Context(), to))
			r.must(r.Server.Start(r.Context()))
		})
	})
	if major := deployment.Query[int](r.Deployment, `SELECT current_setting('server_version_num')::int / 10000`); major != to.Major {
		t.Errorf("the server runs version %d, want %d", major, to.Major)
	}
	r.awaitPruned()
	r.RequireDelivered()
}

// copyTo pipes a dump of the primary into a new server.
func (r *rig) copyTo(target *pgserver.Server, tools *pgserver.Binaries, options string) {
	r.t.Helper()
	roles := deployment.Query[string](r.Deployment, `SELECT string_agg(format('CREATE ROLE %I LOGIN %s', rolname,
		CASE WHEN rolreplication THEN 'REPLICATION' END), ';') FROM pg_roles WHERE rolname LIKE 'outbox%'`)
	deployment.DB(target).Exec(r.t, roles)
	r.MustShell(fmt.Sprintf(`%q %s "$ADMIN_URL" | %q -X -q -v ON_ERROR_STOP=1 %q`,
		filepath.Join(tools.Dir, "pg_dump"), options, filepath.Join(tools.Dir, "psql"), deployment.DB(target).DSN))
}

func TestDumpAndRestore(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		binaries := completeBinaries(t, server.Major)
		r := setUp(t, deployment.Config{Server: pgserver.Config{Binaries: binaries}, FakeKafka: true})
		target := pgtest.New(t, pgserver.Config{Binaries: binaries, OwnIdentity: true})
		r.begin()
		r.awaitPruned()
		r.survive("slot_missing", func() {
			r.Outage(func() {
				r.copyTo(target, binaries, "")
				r.SwitchTo(target)
			})
		})
		r.awaitPruned()
		r.RequireDelivered()
	})
}

// newGreen returns a server that subscribes to all tables of the primary, as in a blue/green deployment.
func (r *rig) newGreen(binaries *pgserver.Binaries) *pgserver.Server {
	r.t.Helper()
	green := pgtest.New(r.t, pgserver.Config{Binaries: binaries, OwnIdentity: true})
	r.copyTo(green, binaries, "--schema-only")
	r.Exec(`CREATE PUBLICATION green FOR ALL TABLES`)
	deployment.DB(green).Exec(r.t, `CREATE SUBSCRIPTION green CONNECTION '`+r.AdminURL()+`' PUBLICATION green`)
	r.AwaitOn(green, `SELECT bool_and(srsubstate IN ('s', 'r')) FROM pg_subscription_rel`)
	return green
}

// cutOver stops the writers, drains the subscription and moves the address to green.
func (r *rig) cutOver(green *pgserver.Server) {
	r.t.Helper()
	r.StopWriting()
	last := deployment.Query[string](r.Deployment, r.InsertSQL()+` RETURNING id::text`)
	r.AwaitOn(green, `SELECT EXISTS (SELECT FROM outbox WHERE id = $1::text::uuid)`, last)
	deployment.DB(green).Exec(r.t, `DROP SUBSCRIPTION green`)
	r.SwitchTo(green)
}

func TestBlueGreenSwitch(t *testing.T) {
	t.Parallel()
	binaries := completeBinaries(t, newestMajor)
	r := start(t, deployment.Config{Server: pgserver.Config{Binaries: binaries}, FakeKafka: true})
	green := r.newGreen(binaries)
	r.survive("slot_missing", func() {
		r.Outage(func() {
			r.cutOver(green)
			r.Exec(`SELECT setval('outbox_position_seq', max(position)) FROM outbox`)
			r.StartWriting()
		})
	})
	r.RequireDelivered()
}
