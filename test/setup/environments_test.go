package setup_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	// asStaging prints a migration for another environment than the rig's.
	asStaging = " -slot.name staging"

	connectorsOutbox = debeziumOutbox + "; CREATE PUBLICATION outbox_relay FOR TABLE outbox"
)

// print returns a migration, without the notes on stderr.
func (r *rig) print(options string) string {
	r.t.Helper()
	return r.mustShell(r.command + options + " -print-ddl=migration 2>/dev/null")
}

// apply runs a migration in one transaction.
func (r *rig) apply(migration string) {
	r.t.Helper()
	file := filepath.Join(r.t.TempDir(), "migration.sql")
	if err := os.WriteFile(file, []byte(migration), 0o600); err != nil {
		r.t.Fatal(err)
	}
	r.mustShell("cat " + file + toPSQL + " -1 -f -")
}

func (r *rig) migrate(options string) {
	r.t.Helper()
	r.apply(r.print(options))
}

func (r *rig) awaitStream() {
	r.t.Helper()
	r.await("the relay streams", `SELECT FROM outbox_relay, pg_replication_slots WHERE slot_name = current_database() AND active
		HAVING bool_and(mode = 'replication' AND version > 0)`)
}

// requireRefusal starts a relay that must exit with a code.
func (r *rig) requireRefusal(options string, code int, phrases ...string) {
	r.t.Helper()
	words := strings.Split(strings.TrimSuffix(r.mustShell(`printf '%s\n' `+r.command+options), "\n"), "\n")
	proctest.Launch(r.t, procs.Config{Args: words[1:]}).MustEnd(r.t, code, phrases...)
}

func TestMigrationServesAnotherSlotName(t *testing.T) {
	t.Parallel()
	const partitioned = `CREATE TABLE outbox (id uuid DEFAULT gen_random_uuid(), aggregatetype text, aggregateid text, type text, payload jsonb)
		PARTITION BY LIST (type); CREATE TABLE outbox_rest PARTITION OF outbox DEFAULT;
		CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert', publish_via_partition_root = true)`
	for name, test := range map[string]struct {
		before, options string
		setUp           bool
	}{
		"new outbox":                {},
		"new outbox, then -setup":   {setUp: true},
		"polling":                   {options: " -mode polling"},
		"connector's outbox":        {before: connectorsOutbox, options: " -slot.recover"},
		"without slot recovery":     {before: connectorsOutbox, options: " -snapshot.mode initial"},
		"with a position":           {before: connectorsOutbox + "; ALTER TABLE outbox ADD position bigserial"},
		"with partitions":           {before: partitioned, options: " -slot.recover"},
		"with a second, new outbox": {before: connectorsOutbox, options: " -slot.recover -table.include.list public.outbox,b.outbox"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, test.before)
			r.command += test.options
			r.migrate(asStaging)
			r.exec(writeSQL("outbox", 1, 1))
			r.find(r.check(r.command, 0), "progress", "ok")
			if test.setUp {
				r.mustShell(r.command + ` -setup -setup.url "$ADMIN_URL"`)
			}
			r.start(r.command)
			if !strings.Contains(test.options, "polling") {
				r.awaitStream()
			}
			r.exec(writeSQL("outbox", 2, 2))
			r.awaitEvents(1, 2)
			if later := r.print(""); !strings.Contains(later, "Nothing to do") {
				t.Errorf("the database still lacks:\n%s", later)
			}
		})
	}
}

func TestMigrationHidesNoLostSlot(t *testing.T) {
	t.Parallel()
	for name, history := range map[string][]string{
		"rows":                   {writeSQL("outbox", 1, 1)},
		"deleted rows":           {writeSQL("outbox", 1, 1), "DELETE FROM outbox"},
		"vacuumed, then crashed": {writeSQL("outbox", 1, 1), "DELETE FROM outbox", "VACUUM outbox", "SELECT pg_stat_reset()"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, connectorsOutbox)
			r.command += " -slot.recover -snapshot.mode no_data"
			migration := r.print(asStaging)
			for _, sql := range history {
				r.exec(sql)
			}
			r.apply(migration)
			r.requireRefusal("", 3, "events may be missing")
		})
	}
	t.Run("restored without the progress table", func(t *testing.T) {
		t.Parallel()
		r := newRig(t, "")
		r.command += leaveExistingRows
		r.migrate(asStaging)
		r.exec(writeSQL("outbox", 1, 1) + "; DROP TABLE outbox_relay; DROP PUBLICATION outbox_relay")
		if out, err := r.shell(r.command + ` -setup -setup.url "$ADMIN_URL"`); !strings.Contains(out, "may have run before") {
			t.Errorf("-setup takes this for a first start: %v\n%s", err, out)
		}
		r.exec("DROP TABLE outbox_relay; DROP PUBLICATION outbox_relay; COMMENT ON TABLE outbox IS " +
			`E'Relayed by outbox-relay with slot.name staging.\nEach environment may use another slot.name.'`)
		r.migrate("")
		r.requireRefusal("", 3, "events may be missing")
	})
}

func TestOnlyUnusedRowsOfAMigrationAreTakenOver(t *testing.T) {
	t.Parallel()
	const second = " -slot.name second"
	for name, test := range map[string]struct {
		prepare func(r *rig)
		options string
	}{
		"used by a poller": {prepare: func(r *rig) {
			relay := r.start(r.command + " -mode polling")
			r.await("the relay has polled", "SELECT FROM outbox_relay WHERE version > 0")
			relay.Stop(r.t)
		}},
		"their slot exists":   {prepare: func(r *rig) { r.exec("SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')") }},
		"another publication": {options: " -publication.name second"},
		"another outbox":      {prepare: func(r *rig) { r.exec("CREATE TABLE other (LIKE outbox INCLUDING ALL)") }, options: " -table.include.list public.other"},
		"written by -setup":   {prepare: func(r *rig) { r.exec("UPDATE outbox_relay SET state = state - 'migration'") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, "")
			r.migrate("")
			if test.prepare != nil {
				test.prepare(r)
			}
			r.requireRefusal(second+" -slot.recover"+test.options, 2)
			if got := pgtest.Lines(t, r.db, "SELECT name FROM outbox_relay"); len(got) != 1 || got[0] != r.db.Name {
				t.Errorf("the progress rows are now those of %q", got)
			}
		})
	}
}

// The migrations are printed for staging, after the relay has used this database under its own name.
func TestLaterMigrations(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	application := r.db.Name + "_app"
	r.exec("CREATE ROLE " + application)
	r.migrate(asStaging)
	relay := r.start(r.command)
	r.awaitStream()
	r.await("the relay has a checkpoint", "SELECT FROM outbox_relay WHERE state ? 'origin'")
	relay.Stop(t)

	grants := r.print(" -setup.application.role " + application)
	statements := regexp.MustCompile(`(?m)^[A-Z].*`).FindAllString(grants, -1)
	if len(statements) != 2 || !strings.HasPrefix(statements[1], "GRANT INSERT") {
		t.Errorf("want the lock timeout and one grant, got:\n%s", grants)
	}
	r.apply(grants)

	r.apply(r.mustShell("outbox-relay -database.user " + r.db.Name + asStaging + " -table.include.list b.outbox -print-ddl=migration 2>/dev/null"))
	r.exec("SET ROLE " + application + "; " + writeSQL("outbox", 1, 1))
	r.exec("CREATE TABLE late (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text, aggregateid text, type text, payload jsonb)")
	r.command += " -table.include.list public.outbox,b.outbox,public.late -slot.recover"
	r.migrate("")
	r.exec(writeSQL("b.outbox", 2, 2))
	r.start(r.command)
	r.awaitEvents(1, 2)
	r.exec(writeSQL("late", 3, 3))
	r.awaitEvents(3, 3)
}

// The configuration file keeps the slot.name of the first migration, and the relay has overridden it.
func TestLaterMigrationFindsTheRelayThatTookOver(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]string{"new outbox": "", "without a position": connectorsOutbox} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, before)
			r.migrate(asStaging)
			relay := r.start(r.command)
			r.awaitStream()
			relay.Stop(t)
			if later := r.print(asStaging); !strings.Contains(later, "Nothing to do") {
				t.Errorf("the migration sets up a second relay:\n%s", later)
			}

			const third = " -slot.name third"
			if out, err := r.shell(r.command + third + " -print-ddl=migration"); err == nil || !strings.Contains(out, r.db.Name) {
				t.Errorf("want a refusal that names the relay, got %v:\n%s", err, out)
			}
			r.migrate(third + " -publication.name third")

			r.command += " -table.include.list public.outbox,b.outbox"
			r.migrate(asStaging)
			r.exec(writeSQL("b.outbox", 1, 1))
			r.start(r.command)
			r.awaitEvents(1, 1)
		})
	}
}

// A new database runs both migrations before any relay has started.
func TestLaterMigrationAddsSlotRecovery(t *testing.T) {
	t.Parallel()
	r := newRig(t, connectorsOutbox)
	r.migrate(asStaging)
	r.command += " -slot.recover"
	r.migrate("")
	r.exec(writeSQL("outbox", 1, 1))
	r.start(r.command)
	r.awaitStream()
	r.awaitEvents(1, 1)
}

func TestRefusalsNameTheMigrationThatCuresThem(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]string{
		"no progress row":   "DELETE FROM outbox_relay",
		"no index":          "DROP INDEX outbox_position_idx",
		"no grant":          "REVOKE ALL ON outbox FROM $role",
		"no progress grant": "REVOKE ALL ON outbox_relay FROM $role",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, "")
			r.migrate(" -mode polling")
			r.command += " -mode polling"
			r.exec(strings.ReplaceAll(damage, "$role", r.db.Name))
			if out, _ := r.shell(r.command + " -check"); !strings.Contains(out, "-print-ddl=migration") && !strings.Contains(out, "repair: GRANT") &&
				!strings.Contains(out, "repair: CREATE INDEX") {
				t.Errorf("-check names neither the migration nor its SQL:\n%s", out)
			}
			if cure := r.print(""); strings.Contains(cure, "NO TRANSACTION") {
				r.exec(cure)
			} else {
				r.apply(cure)
			}
			r.start(r.command)
			r.exec(writeSQL("outbox", 1, 1))
			r.awaitEvents(1, 1)
		})
	}
}

func TestMigrationSaysThatItCouldNotLook(t *testing.T) {
	t.Parallel()
	r := newShell(t, pgtest.NewDB(t)) // the role does not exist
	if notes := r.mustShell(r.command + " -print-ddl=migration 2>&1 >/dev/null"); !strings.Contains(notes, "could not inspect the database") {
		t.Errorf("stderr is %q", notes)
	}
}

func TestMigrationCreatesTheSlotForWritersThatDelete(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/setup.md")
	if err != nil {
		t.Fatal(err)
	}
	createSlot := string(regexp.MustCompile("(?m)^SELECT pg_create_logical_replication_slot[^`]*").Find(page))
	if createSlot == "" {
		t.Fatal("docs/setup.md has no migration that creates the slot")
	}
	prepare := func(t *testing.T, options string) *rig {
		t.Helper()
		t.Parallel()
		r := newRig(t, "")
		r.command += options
		r.migrate(asStaging)
		r.exec(createSlot)
		r.exec(createSlot) // as where the slot exists already
		r.exec(writeSQL("outbox", 1, 3) + "; DELETE FROM outbox WHERE payload::text <> '2'")
		return r
	}
	for _, options := range []string{"", " -slot.recover=false"} {
		t.Run("in order"+options, func(t *testing.T) {
			r := prepare(t, options)
			r.start(r.command)
			r.awaitEvents(1, 3)
		})
		t.Run("lost slot"+options, func(t *testing.T) {
			r := prepare(t, options)
			r.exec("DELETE FROM outbox; SELECT pg_drop_replication_slot(current_database())")
			r.requireRefusal("", 3, "events may be missing")
		})
	}
}

func TestIndexMigrationLeavesOutAnOutboxThatGetsNoPosition(t *testing.T) {
	t.Parallel()
	r := newRig(t, connectorsOutbox)
	index := r.mustShell(r.command + " -print-ddl=index 2>/dev/null")
	r.migrate("")
	r.exec(index)
}

func TestRefusalNamesTheIndexOfAnInterruptedMigration(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.migrate(" -mode polling")
	r.exec("UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'outbox_position_idx'::regclass")
	r.requireRefusal(" -mode polling", 2, "DROP INDEX CONCURRENTLY", "outbox_position_idx")
}

func TestPrunerWaitsForTheRelayOfAMigration(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]string{"new outbox": "", "without a position": connectorsOutbox} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, before)
			r.migrate(asStaging)
			check := proctest.Build(t, procs.PrunerPackage) + ` -database.url "$DATABASE_URL" -check -slot.name ` + r.db.Name
			if out, err := r.shell(check); err != nil || !strings.Contains(out, "start the relay") {
				t.Errorf("before the first start: %v\n%s", err, out)
			}
			r.exec("UPDATE outbox_relay SET version = 1")
			if out, err := r.shell(check); err == nil || !strings.Contains(out, "events may be missing") {
				t.Errorf("after another relay has used the rows: %v\n%s", err, out)
			}
		})
	}
}

func TestMigrationDoesNotQueueWritersBehindAnOpenTransaction(t *testing.T) {
	t.Parallel()
	r := newRig(t, connectorsOutbox)
	if _, err := r.db.Connect(t).Exec(t.Context(), "BEGIN; "+writeSQL("outbox", 1, 1)); err != nil {
		t.Fatal(err)
	}
	if out, err := r.shell(r.command + " -slot.recover -print-ddl=migration" + toPSQL + " -1 -f -"); !strings.Contains(out, "lock timeout") {
		t.Errorf("want a lock timeout, got %v:\n%s", err, out)
	}
}

func TestIndexMigrationCompletesALargePartitionedOutbox(t *testing.T) {
	t.Parallel()
	r := newRig(t, `CREATE TABLE outbox (`+paddedColumns+`) PARTITION BY LIST (aggregateid);
		CREATE TABLE outbox_rest PARTITION OF outbox DEFAULT`+onePerPage+`; INSERT INTO outbox (payload) SELECT generate_series(1, 8300)`)
	r.command += " -mode polling" + leaveExistingRows
	r.migrate("")
	r.requireRefusal("", 2, "no valid index")
	r.mustShell(r.command + " -print-ddl=index" + toPSQL)
	r.start(r.command)
	r.insert("outbox", 1, 1)
	r.awaitEvents(1, 1)
}
