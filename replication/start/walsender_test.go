package start_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// candidate is a relay whose start runs in the background, and whose gate the test controls.
type candidate struct {
	*events
	gate    func(context.Context) bool // nil admits
	memory  start.Memory
	waitsOn atomic.Int32 // the latest holder's pid

	done    chan struct{}
	session *start.Session
	err     error
}

func (c *candidate) WaitingForSlot(_ string, pid int32, _ string) { c.waitsOn.Store(pid) }

func (c *candidate) MayLead(ctx context.Context) bool { return c.gate == nil || c.gate(ctx) }

func (c *candidate) start(t *testing.T, cfg start.Config) *candidate {
	c.events, c.done, cfg.ApplicationName = newEvents(), make(chan struct{}), "candidate"
	ctx := within(t)
	go func() {
		defer close(c.done)
		c.session, c.err = start.Open(ctx, cfg, &c.memory, c)
	}()
	t.Cleanup(func() {
		if <-c.done; c.session != nil {
			c.session.Close()
		}
	})
	return c
}

func (c *candidate) awaitWaitingFor(t *testing.T, holder *start.Session) {
	t.Helper()
	wait.Until(t, time.Minute, "the candidate waits for the holder", func(context.Context) error {
		select {
		case <-c.done:
			t.Fatalf("the start has ended with %v", c.err)
		default:
		}
		if pid := c.waitsOn.Load(); pid != holder.Facts.Self {
			return fmt.Errorf("it waits for pid %d", pid)
		}
		return nil
	})
}

func (c *candidate) mustLead(t *testing.T) {
	t.Helper()
	if <-c.done; c.err != nil {
		t.Fatal(c.err)
	}
}

func lead(t *testing.T, cfg start.Config) *start.Session {
	t.Helper()
	session, err := open(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return session
}

// awaitCandidateConnections waits for a number of the candidate's connections that meet a condition. Its limit is
// shorter than the time after which the server ends an idle holder of the snapshot lock.
func awaitCandidateConnections(t *testing.T, db *pgtest.DB, condition string, want int) {
	t.Helper()
	conn := db.Connect(t)
	wait.Until(t, 10*time.Second, fmt.Sprintf("%d connections have %s", want, condition), func(ctx context.Context) error {
		var got int
		err := conn.QueryRow(ctx, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'candidate' AND `+condition).Scan(&got)
		if err == nil && got != want {
			err = fmt.Errorf("there are %d", got)
		}
		return err
	})
}

func awaitNoWalsender(t *testing.T, db *pgtest.DB) {
	t.Helper()
	awaitCandidateConnections(t, db, "backend_type = 'walsender'", 0)
}

func newOutbox(t *testing.T, server *pgserver.Server) (*pgtest.DB, start.Config) {
	t.Helper()
	db := pgtest.CreateDB(t, server)
	db.Exec(t, outboxTable)
	return db, config(t, db)
}

func TestStandbyHoldsNoWalsender(t *testing.T) {
	t.Parallel()
	for name, modes := range map[string]struct{ leader, standby start.SnapshotMode }{
		"behind a stream":                {start.NoData, start.NoData},
		"behind a snapshot":              {start.Initial, start.Initial},
		"with a snapshot of its own due": {start.NoData, start.Always},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, cfg := newOutbox(t, pgtest.Shared(t))
			cfg.Snapshot = modes.leader
			leader := lead(t, cfg)
			cfg.Snapshot = modes.standby
			standby := new(candidate).start(t, cfg)
			standby.awaitWaitingFor(t, leader)
			awaitNoWalsender(t, db)
			leader.Close()
			standby.mustLead(t)
			if got, want := standby.session.Snapshot != nil, modes.standby != start.NoData; got != want {
				t.Errorf("the standby begins with a snapshot: %t, want %t", got, want)
			}
		})
	}
}

func TestRelayAtASlowOrClosedGateHoldsNoWalsender(t *testing.T) {
	t.Parallel()
	db, cfg := newOutbox(t, pgtest.Shared(t))
	mustOpen(t, cfg)
	awaitFree(t, db)
	asked, verdicts := make(chan struct{}), make(chan bool)
	relay := &candidate{gate: func(ctx context.Context) bool {
		select {
		case asked <- struct{}{}:
		case <-ctx.Done():
		}
		select {
		case verdict := <-verdicts:
			return verdict
		case <-ctx.Done():
			return false
		}
	}}
	cfg.Snapshot = start.Always
	relay.start(t, cfg)
	// The gate is asked before the relay takes the snapshot lock, before it waits for the writers, and before the snapshot.
	// It closes before each of the last two.
	for _, attempt := range [][]bool{{true, false}, {true, true, false}, {true, true}} {
		for step, verdict := range attempt {
			<-asked
			if step == 0 {
				awaitNoWalsender(t, db)
			}
			verdicts <- verdict
		}
	}
	relay.mustLead(t)
}

func TestRelayBehindAMigrationHoldsNoWalsender(t *testing.T) {
	t.Parallel()
	db, cfg := newOutbox(t, pgtest.New(t, pgserver.Config{})) // the open transaction blocks all slots of a server
	migration := db.Connect(t)
	if _, err := migration.Exec(t.Context(), `BEGIN; LOCK outbox IN SHARE MODE`); err != nil {
		t.Fatal(err)
	}
	relay := new(candidate).start(t, cfg)
	awaitCandidateConnections(t, db, "wait_event = 'relation'", 1)
	awaitNoWalsender(t, db)
	if _, err := migration.Exec(t.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	relay.mustLead(t)
}

// PostgreSQL prints a row filter only with a lock on the table.
func TestLookBehindAMigrationHoldsNoWalsender(t *testing.T) {
	t.Parallel()
	db, cfg := newOutbox(t, pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 15)})) // the open transaction blocks all slots of a server
	db.Exec(t, `CREATE PUBLICATION outbox FOR TABLE outbox WHERE (id > 0)`)
	migration := db.Connect(t)
	if _, err := migration.Exec(t.Context(), `BEGIN; LOCK outbox`); err != nil {
		t.Fatal(err)
	}
	cfg.ApplicationName = "candidate"
	ctx, looked := within(t), make(chan error, 1)
	go func() {
		_, err := start.Look(ctx, cfg)
		looked <- err
	}()
	awaitCandidateConnections(t, db, "wait_event = 'relation'", 1)
	awaitNoWalsender(t, db)
	if _, err := migration.Exec(t.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	if err := <-looked; err != nil {
		t.Error(err)
	}
}

func TestStandbyProvesAtItsStartThatItMayReplicate(t *testing.T) {
	t.Parallel()
	db, cfg := newOutbox(t, pgtest.Shared(t))
	lead(t, cfg)
	role := db.Name + "_plain"
	db.Exec(t, `CREATE ROLE `+role+` LOGIN`)
	cfg.Connect = func() (*pgx.ConnConfig, error) { return pgx.ParseConfig(db.DSN + "&user=" + role) }
	_, err := open(t, cfg)
	wantProblem(t, err, errclass.Configuration, repair.ReasonPrivilege, "REPLICATION")
}

func withOneWalsender(t *testing.T) *pgserver.Server {
	t.Helper()
	return pgtest.New(t, pgserver.Config{Settings: map[string]string{"max_wal_senders": "1"}})
}

func TestRelayThatLosesTheLastWalsenderToTheNewLeaderStandsBy(t *testing.T) {
	t.Parallel()
	_, cfg := newOutbox(t, withOneWalsender(t))
	decided, overtaken := make(chan struct{}), make(chan struct{})
	overtake := sync.OnceFunc(func() { close(overtaken) })
	defer overtake()
	mustOpen(t, cfg)
	loser := &candidate{gate: func(context.Context) bool {
		select {
		case decided <- struct{}{}:
			<-overtaken
		case <-overtaken:
		}
		return true
	}}
	loser.start(t, cfg)
	<-decided
	winner := lead(t, cfg)
	overtake()
	loser.awaitWaitingFor(t, winner)
	winner.Close()
	loser.mustLead(t)
}

func TestOnlyARelayThatHasReplicatedBeforeStandsByWithoutAFreeWalsender(t *testing.T) {
	t.Parallel()
	_, cfg := newOutbox(t, withOneWalsender(t))
	former := new(candidate).start(t, cfg)
	former.mustLead(t)
	former.session.Close()
	leader := lead(t, cfg)
	returning, newcomer := (&candidate{memory: former.memory}).start(t, cfg), new(candidate).start(t, cfg)
	returning.awaitWaitingFor(t, leader)
	<-newcomer.done
	wantProblem(t, newcomer.err, errclass.Transient, repair.ReasonTooManyConnections, "idle walsenders")
	leader.Close()
	returning.mustLead(t)
}

func TestTakeoverWithoutAFreeWalsenderIsReported(t *testing.T) {
	t.Parallel()
	db, cfg := newOutbox(t, withOneWalsender(t))
	mustOpen(t, cfg)
	awaitFree(t, db)
	var backup *replication.Link
	takeWalsender := sync.OnceValue(func() error {
		return wait.Poll(within(t), 10*time.Millisecond, func(ctx context.Context) (err error) {
			backup, err = replication.Connect(ctx, &cfg.Config)
			return err
		})
	})
	relay := (&candidate{gate: func(context.Context) bool { return takeWalsender() == nil }}).start(t, cfg)
	<-relay.done
	backup.Close()
	wantProblem(t, relay.err, errclass.Transient, repair.ReasonTooManyConnections, "idle walsenders")
}

// The SQL connection stays, as one to a pooler can, while the replication connections reach first one server and then another.
func TestStreamHasTheHistoryOfItsOwnConnection(t *testing.T) {
	t.Parallel()
	db, cfg := newOutbox(t, pgtest.Shared(t))
	mustOpen(t, cfg)
	former := pgtest.New(t, pgserver.Config{OwnIdentity: true})
	const probe = 2 // it follows the SQL connection
	var connections atomic.Int32
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		if connections.Add(1) == probe {
			return pgx.ParseConfig(former.DSN("postgres"))
		}
		return pgx.ParseConfig(db.DSN)
	}
	want := scan[string](t, db, `SELECT system_identifier::text FROM pg_control_system()`)
	if got := lead(t, cfg).Stream.Position().SystemID; got != want {
		t.Errorf("the stream is said to be from system %s, want %s", got, want)
	}
}
