package database_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// giveUp runs the last resort that a log line names.
func (r *rig) giveUp(t testing.TB, text string) {
	t.Helper()
	message, _ := procs.LineField(text, "error")
	sql := printed.SQL(t, message)
	awaitTrue(t, r.db.DSN, "nobody reads the slot", `SELECT NOT active FROM pg_replication_slots WHERE slot_name = '`+r.db.Name+`'`)
	r.db.Exec(t, sql)
}

// TestRowThatPostgreSQLCannotDecode has the server fail at the same row of the slot each time. A session that only opens
// is no progress, so the relay stays red, and names the position and the last resort.
func TestRowThatPostgreSQLCannotDecode(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `CREATE DOMAIN broken AS text`, `ALTER TABLE outbox ADD COLUMN extra broken`)
	p := r.stream(t)
	r.insert(t, "r1")
	r.records(t, "r1")
	r.awaitConfirmed(t) // the failing sessions confirm nothing, so the stop would announce a duplicate of r1
	execAt(t, r.db.DSN, `UPDATE pg_type SET typoutput = 999999 WHERE typname = 'broken'`,
		`INSERT INTO outbox VALUES ('r2', 'all', 'k', 'T', 'x', 'y')`, `INSERT INTO outbox VALUES ('r3', 'all', 'k', 'T', 'x')`)
	line := p.Await(t, 0, "replication session lost, connecting again")
	for range 3 {
		p.Await(t, line.N+1, "streaming")
		if body := p.AwaitRed(t, patience); !strings.Contains(body, "cache lookup failed") {
			t.Errorf("not the reason in %s", body)
		}
	}
	if strings.Contains(p.Stderr(), "replication session restored") {
		t.Error("a session that only opens is taken for a success")
	}
	p.Stop(t)
	r.giveUp(t, line.Text)
	p = r.stream(t)
	r.records(t, "r1", "r3")
	p.Stop(t)
}

// TestOthersRowThatDoesNotFitIntoMemory comes with a publication of all tables, and is passed by without being read as a
// whole.
func TestOthersRowThatDoesNotFitIntoMemory(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `CREATE TABLE other (text text)`, `CREATE PUBLICATION outbox_relay FOR ALL TABLES`)
	p := r.stream(t, "-slot.create")
	execAt(t, r.db.DSN, insertInto("outbox", "r1"), `INSERT INTO other VALUES (repeat('x', 150 << 20))`, insertInto("outbox", "r2"))
	if got := fmt.Sprint(ids(r.records(t, "r2"))); got != "[r1 r2]" {
		t.Errorf("records %s, want r1 and r2 once", got)
	}
	if peak, err := p.PeakRSS(); err != nil || peak > 100<<20 {
		t.Errorf("the relay used %d MB, %v", peak>>20, err)
	}
	p.Stop(t)
}

// TestStopWhileTheServerHangs cannot tell the server what is relayed. It says so, in words and by its exit code.
func TestStopWhileTheServerHangs(t *testing.T) {
	t.Parallel()
	r := newRigOn(t, pgtest.New(t, pgserver.Config{}), outboxTable)
	p := r.stream(t)
	pid := scalar[int](t, r.db.DSN, `SELECT active_pid FROM pg_replication_slots WHERE slot_name = '`+r.db.Name+`'`)
	r.insert(t, "r1")
	r.records(t, "r1")
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer syscall.Kill(pid, syscall.SIGCONT) //nolint:errcheck // it may be gone
	p.Send(t, syscall.SIGTERM)
	p.MustEnd(t, 4, "sent again at the next start")
}

// TestHangup is a stop like any other: nothing comes twice.
func TestHangup(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	p := r.stream(t)
	r.insert(t, "r1")
	r.records(t, "r1")
	p.Send(t, syscall.SIGHUP)
	p.MustEnd(t, 0)
	p = r.stream(t)
	r.insert(t, "r2")
	if got := fmt.Sprint(ids(r.records(t, "r2"))); got != "[r1 r2]" {
		t.Errorf("records %s, want each once", got)
	}
	p.Stop(t)
}

// TestHelperConnectionIsEnded ends the relay's idle connections, as administrators' jobs do, or lets them hang, and has
// the outbox announced again, for which one is needed. The stream goes on.
func TestHelperConnectionIsEnded(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(pid int) error{
		"ended":  func(pid int) error { return syscall.Kill(pid, syscall.SIGTERM) },
		"frozen": func(pid int) error { return syscall.Kill(pid, syscall.SIGSTOP) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, outboxTable)
			p := r.stream(t)
			r.insert(t, "r1")
			r.records(t, "r1")
			pids := scalar[[]int](t, r.db.DSN, `SELECT array_agg(pid) FROM pg_stat_activity
				WHERE datname = current_database() AND backend_type = 'client backend' AND application_name LIKE 'outbox-relay%'`)
			for _, pid := range pids {
				if err := harm(pid); err != nil {
					t.Fatal(err)
				}
				defer syscall.Kill(pid, syscall.SIGCONT) //nolint:errcheck // it may be gone
			}
			execAt(t, r.db.DSN, `ANALYZE outbox`, `ALTER TABLE outbox ADD COLUMN later text`)
			r.insert(t, "r2")
			r.records(t, "r2")
			if strings.Contains(p.Stderr(), "replication session lost") {
				t.Error("the session was dropped with the idle connection")
			}
			p.Stop(t)
		})
	}
}

// TestFastShutdownWithOthersBacklog stops the server while it decodes other tables' changes for the relay, of which none
// is an event. PostgreSQL would wait until all of it is decoded.
func TestFastShutdownWithOthersBacklog(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{})
	r := newRigOn(t, server, outboxTable, `CREATE TABLE big (n int, text text)`)
	p := r.stream(t)
	r.insert(t, "r1")
	r.records(t, "r1")
	r.awaitConfirmationVerified(t)
	pid := scalar[int](t, r.db.DSN, `SELECT active_pid FROM pg_replication_slots WHERE slot_name = '`+r.db.Name+`'`)
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil { // it is slow
		t.Fatal(err)
	}
	execAt(t, r.db.DSN, `INSERT INTO big SELECT n, repeat('x', 500) FROM generate_series(1, 20000) n`)
	stopped := make(chan error, 1)
	go func() { stopped <- server.Stop(t.Context(), pgserver.Fast) }()
	p.Await(t, 0, "replication session lost, connecting again")
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	p.Stop(t)
}
