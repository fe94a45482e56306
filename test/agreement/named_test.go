package agreement_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	polling     = "mode=polling"
	appOutbox   = "table.include.list=app.outbox"
	owedRows    = "the existing rows of a new outbox cannot be sent"
	progressRLS = `ALTER TABLE outbox_relay ENABLE ROW LEVEL SECURITY`
)

func namedStates() []state {
	states := slices.Concat(ordinaryStates(), accessStates(), loginStates(), optionStates(), neighborStates(), silentStates(), lostSlotStates(), migrationStates(),
		positionStates())
	for i := range states {
		states[i].named = true
	}
	return states
}

func ordinaryStates() []state {
	return []state{
		{name: "empty database", common: true, quiet: true, complete: true},
		{name: "empty database polled", options: []string{polling}, quiet: true, complete: true},
		{name: "Debezium's slot and publication", common: true, quiet: true, complete: true, sql: []string{
			plainOutbox, `CREATE TABLE orders (id int PRIMARY KEY); CREATE PUBLICATION dbz_publication FOR ALL TABLES`, createSlot,
		}, options: []string{"publication.name=dbz_publication"}},
	}
}

func accessStates() []state {
	const unusableAudit = `CREATE TABLE audit (` + columns + `, position bigint GENERATED ALWAYS AS IDENTITY (CACHE 20) PRIMARY KEY)`
	const cacheSequence = `ALTER SEQUENCE outbox_position_seq CACHE 20`
	return []state{
		{name: "row-level security on the progress table", history: setUp, damage: []string{progressRLS}, exit: 2, says: []string{"row-level security"}, complete: true},
		{name: "row-level security on the progress table, checked", common: true, history: setUp, damage: []string{progressRLS}, checkFirst: true,
			says: []string{"row-level security"}, complete: true},
		{name: "row-level security on the pruner's table", history: setUp, damage: []string{`ALTER TABLE outbox_pruner ENABLE ROW LEVEL SECURITY`},
			says: []string{"warning", "DISABLE ROW LEVEL SECURITY"}, complete: true},
		{name: "publication without inserts", sql: []string{
			plainOutbox, identity, `CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'truncate')`, createSlot,
		}, exit: 2, says: []string{"1 existing rows"}},
		{name: "cached position", sql: []string{plainOutbox, identity + " (CACHE 20)"}, says: []string{"slot recovery is off", "caches"}},
		{name: "joining table with an unusable position", history: relayed, changes: []string{"table.include.list=public.outbox,public.audit"},
			tables: []string{"public.outbox", "public.audit"}, damage: []string{unusableAudit},
			exit: 2, says: []string{"caches 20", "-setup again"}, repeats: true, complete: true},
		{name: "empty joining table with an unusable position", history: relayed, changes: []string{"table.include.list=public.outbox,public.audit"},
			tables: []string{"public.outbox", "public.audit"}, damage: []string{unusableAudit}, prepare: func(w *world) { w.empty = true },
			says: []string{unprotected, "caches 20"}, complete: true},
		{name: "joining table with an unusable position, in a publication for all tables", history: relayed,
			sql:     []string{plainOutbox, identity, `CREATE PUBLICATION outbox_relay FOR ALL TABLES WITH (publish = 'insert')`, createSlot},
			changes: []string{"table.include.list=public.outbox,public.audit"}, tables: []string{"public.outbox", "public.audit"},
			damage: []string{unusableAudit}, exit: 2, says: []string{owedRows, "caches 20"}, repeats: true, complete: true},
		{name: "joining table with an unusable position, in a publication for a schema", since: 15, history: relayed,
			sql:     []string{plainOutbox, identity, `CREATE PUBLICATION outbox_relay FOR TABLES IN SCHEMA public WITH (publish = 'insert')`, createSlot},
			changes: []string{"table.include.list=public.outbox,public.audit"}, tables: []string{"public.outbox", "public.audit"},
			damage: []string{unusableAudit}, exit: 2, says: []string{owedRows, "caches 20"}, repeats: true, complete: true},
		{name: "joining table with an unusable position, and a row that the slot lacks", history: relayed,
			changes: []string{"table.include.list=public.outbox,public.audit"}, tables: []string{"public.outbox", "public.audit"},
			damage: []string{unusableAudit}, prepare: func(w *world) {
				w.write("postgres")
				w.exec(`ALTER PUBLICATION outbox_relay ADD TABLE audit`)
			},
			exit: 2, says: []string{owedRows, "caches 20"}, repeats: true, complete: true},
		{name: "joining table, and row-level security on the progress table", history: relayed,
			changes: []string{"table.include.list=public.outbox,public.audit"}, tables: []string{"public.outbox", "public.audit"},
			damage: []string{progressRLS, `CREATE TABLE audit (LIKE outbox INCLUDING ALL)`},
			exit:   2, says: []string{owedRows, "row-level security"}, repeats: true, complete: true},
		{name: "joining table, without recovery", history: relayed, damage: []string{`CREATE TABLE audit (LIKE outbox INCLUDING ALL)`},
			changes: []string{"table.include.list=public.outbox,public.audit", "slot.recover=false"}, tables: []string{"public.outbox", "public.audit"},
			says: []string{"public.audit will not be sent", "-resend"}, omits: []string{"first row"}, finally: resendAudit},
		{name: "joining table with an unusable position, without recovery", history: relayed, damage: []string{unusableAudit},
			changes: []string{"table.include.list=public.outbox,public.audit", "slot.recover=false"}, tables: []string{"public.outbox", "public.audit"},
			says: []string{"public.audit will not be sent", "-resend"}, omits: []string{"first row"}, finally: resendAudit},
		{name: "joining table without a position, without recovery", history: relayed, sql: []string{plainOutbox},
			options: []string{"slot.recover=false", "snapshot.mode=no_data"}, damage: []string{`CREATE TABLE audit (LIKE outbox INCLUDING ALL)`},
			changes: []string{"table.include.list=public.outbox,public.audit"}, tables: []string{"public.outbox", "public.audit"},
			says: []string{"public.audit will not be sent", "-resend"}, finally: resendAudit},
		{name: "unpublished table with an unusable position", history: relayed,
			damage: []string{`ALTER PUBLICATION outbox_relay DROP TABLE outbox`, cacheSequence},
			exit:   2, says: []string{"was unpublished cannot be sent", "caches 20"}, repeats: true, complete: true},
		{name: "dropped publication with an unusable position", history: relayed, damage: []string{`DROP PUBLICATION outbox_relay`, cacheSequence},
			exit: 2, says: []string{"was unpublished cannot be sent", "caches 20"}, repeats: true, complete: true},
		{name: "missing table, and progress that is hidden from the setup", history: relayed, damage: []string{progressRLS}, admin: "$relay",
			changes: []string{"table.include.list=public.outbox,public.audit"}, exit: 2, refuses: true, says: []string{"cannot read all rows"}, stop: true},
		{name: "joining table, and progress that is hidden from the setup", history: relayed, admin: "$relay",
			damage:  []string{progressRLS, `CREATE TABLE audit (LIKE outbox INCLUDING ALL)`, `ALTER PUBLICATION outbox_relay ADD TABLE audit`},
			changes: []string{"table.include.list=public.outbox,public.audit"}, exit: 2, refuses: true, says: []string{"cannot read all rows"}, stop: true},
		{name: "position with an increment, polled", sql: []string{plainOutbox, identity + " (INCREMENT 50)"}, options: []string{polling},
			exit: 2, says: []string{"increments by 50"}},
		{name: "no CONNECT", sql: []string{noConnect}, options: []string{"pruner.database.user=$pruner"}, quiet: true, complete: true},
		{name: "no CONNECT, checked", history: setUp, damage: []string{noConnect}, checkFirst: true, says: []string{"GRANT CONNECT"}, complete: true},
		{name: "automatic row-level security", sql: []string{automaticRLS}, exit: 2, says: []string{"BYPASSRLS"}, omits: []string{"was not allowed"}},
		{name: "automatic row-level security with a bypass", sql: []string{automaticRLS, relayRole + " BYPASSRLS"}, complete: true},
		{name: "outbox in EXCEPT", since: 19, sql: []string{plainOutbox, `CREATE PUBLICATION outbox_relay FOR ALL TABLES EXCEPT (TABLE outbox)`, createSlot},
			exit: 2, says: []string{"SET ALL TABLES"}},
		{name: "administrator cannot grant REPLICATION", sql: []string{`CREATE ROLE $owner LOGIN CREATEROLE; ALTER DATABASE $db OWNER TO $owner`},
			admin: "$owner", exit: 2, says: []string{"ADMIN OPTION", "pg_allow_replication"}, complete: true},
	}
}

// resendAudit follows the advice for the rows of public.audit that the slot lacks. No event is excused afterwards.
func resendAudit(w *world) {
	if out, code := w.relayCommand("-table.include.list", "public.audit", "-resend", "true", "-resend.confirm"); code != 0 {
		w.t.Fatalf("-resend exits with %d:\n%s", code, out)
	}
	w.complete, w.excused = true, 0
	w.verifyDelivery()
}

// rejectsHashedPasswords fails at commit, as Neon's control plane does.
const rejectsHashedPasswords = `CREATE SCHEMA platform; CREATE TABLE platform.pending ();
	CREATE FUNCTION platform.forward() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF EXISTS (SELECT FROM pg_authid WHERE rolname = '$relay' AND rolpassword IS NOT NULL) THEN
			RAISE 'only plaintext passwords are supported' USING ERRCODE = 'XX000';
		END IF;
		RETURN NULL;
	END $$;
	CREATE CONSTRAINT TRIGGER forward AFTER INSERT ON platform.pending INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION platform.forward();
	CREATE FUNCTION platform.arm() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO platform.pending DEFAULT VALUES; END $$;
	CREATE EVENT TRIGGER arm ON ddl_command_end EXECUTE FUNCTION platform.arm()`

const iamRole = `DO $$ BEGIN CREATE ROLE rds_iam; EXCEPTION WHEN duplicate_object OR unique_violation THEN END $$`

func loginStates() []state {
	return []state{
		{name: "password that SASLprep changes", role: "scram_a", options: []string{"database.password=m²"}, quiet: true, omits: []string{"m²"},
			finally: func(w *world) {
				if out, code := w.run("", "PGPASSWORD=m²", "psql", "-X", "-d", w.url("$relay"), "-c", ""); code != 0 {
					w.t.Errorf("psql cannot log in: %s", out)
				}
			}},
		{name: "password that clients normalize alike", role: "scram_e", options: []string{"database.password=pässword"}, quiet: true,
			finally: func(w *world) {
				if out, code := w.run("", "PGPASSWORD=pässword", "psql", "-X", "-d", w.url("$relay"), "-c", ""); code != 0 {
					w.t.Errorf("psql cannot log in: %s", out)
				}
			}},
		{name: "existing role with another password", role: "scram_b", sql: []string{relayRole + " PASSWORD 'old'"}, options: []string{"database.password=new"},
			exit: 2, says: []string{"password authentication failed"}, stop: true},
		{name: "login from another host only", role: "elsewhere", says: []string{"warning", "cannot log in from this host"}, stop: true},
		{name: "server rejects hashed passwords", sql: []string{rejectsHashedPasswords}, options: []string{"database.password=secret"},
			exit: 2, refuses: true, says: []string{"create the role"}, stop: true},
		{name: "only the pruner uses IAM", sql: []string{iamRole},
			options: []string{"database.password=secret", "pruner.database.user=$pruner", "pruner.database.auth=aws-iam"},
			finally: func(w *world) {
				w.require(`SELECT rolpassword IS NULL AND pg_has_role(oid, 'rds_iam', 'MEMBER') FROM pg_authid WHERE rolname = '$pruner'`)
				w.require(`SELECT NOT pg_has_role('$relay', 'rds_iam', 'MEMBER')`)
			}},
		{name: "existing role without IAM", sql: []string{iamRole, relayRole}, options: []string{"database.auth=aws-iam"},
			says: []string{"warning", "GRANT rds_iam"}, stop: true},
	}
}

func optionStates() []state {
	long := strings.Repeat("x", 64)
	return []state{
		{name: "options that need other columns", quiet: true, complete: true, options: []string{
			"value.converter=bytearray", "table.fields.additional.placement=tenant:header,part:partition", "table.field.event.timestamp=created_at",
		}},
		{name: "options that no table fits", options: []string{"route.by.field=position"}, exit: 2, refuses: true, says: []string{"route.by.field"}, stop: true},
		{name: "JSON null as headers", options: []string{"table.field.event.headers=headers"}, finally: func(w *world) {
			w.exec(`INSERT INTO outbox (aggregatetype, aggregateid, type, payload, headers) VALUES ('order', '1', 'Placed', '0', 'null')`)
		}},
		{name: "headers in a text column", sql: []string{plainOutbox, `ALTER TABLE outbox ADD headers text DEFAULT '{"event-type": "Paid"}'`},
			history: setUp, checkFirst: true, says: []string{"table.field.event.headers"}},
		{name: "headers in a column with another name", sql: []string{plainOutbox, `ALTER TABLE outbox ADD metadata jsonb DEFAULT '{"tenant": "north"}'`},
			says: []string{"-table.field.event.headers metadata"}, stop: true},
		{name: "role name too long", role: long, exit: 2, refuses: true, says: []string{"63 bytes"}, stop: true},
		{name: "table name too long", options: []string{"table.include.list=public." + long}, exit: 2, refuses: true, says: []string{"63 bytes"}, stop: true},
		{name: "the application's URL", quiet: true, prepare: func(w *world) {
			w.configure("database.url=" + w.url("$relay") + "&pool_max_conns=10&schema=public&connection_limit=5&x-migrations-table=versions")
		}},
	}
}

// otherService sets up a second relay, with its own role and outbox.
func otherService(options ...string) func(*world) {
	return func(w *world) {
		args := []string{"-database.user", w.names.Replace("$other"), "-table.include.list", "billing.outbox", "-setup", "-setup.url", w.db.DSN}
		for _, option := range options {
			args = append(args, w.names.Replace(option))
		}
		if out, code := w.relayCommand(args...); code != 0 {
			w.t.Fatalf("the other service's -setup exits with %d:\n%s", code, out)
		}
	}
}

func neighborStates() []state {
	const billing = `CREATE SCHEMA billing; CREATE TABLE billing.outbox (` + columns + `)`
	ownNames := []string{"slot.name=$db_own", "publication.name=own"}
	listed := []string{"table.include.list=public.outbox"}
	return []state{
		{name: "another relay's publication", options: listed, prepare: otherService("-slot.name", "$db_billing"),
			exit: 2, refuses: true, says: []string{"publication.name"}, decision: []string{"publication.name=own"}, quiet: true, complete: true},
		{name: "another relay's progress rows", options: []string{listed[0], polling}, prepare: otherService(),
			exit: 2, refuses: true, says: []string{"slot.name"}, decision: ownNames, complete: true},
		{name: "another relay's slot row", sql: []string{billing}, options: listed, prepare: otherService("-publication.name", "billing"),
			exit: 2, refuses: true, says: []string{"slot.name"}, decision: ownNames, complete: true},
		{name: "another database's slot", prepare: func(w *world) {
			pgtest.CreateDB(w.t, w.db.Server).Exec(w.t, w.names.Replace(createSlot))
		}, exit: 2, refuses: true, says: []string{"slot.name"}, decision: ownNames, complete: true},
		{name: "Debezium's slot without its publication's name", sql: []string{plainOutbox, `CREATE PUBLICATION dbz_publication FOR TABLE outbox`, createSlot},
			exit: 2, refuses: true, says: []string{"publication.name"}, decision: []string{"publication.name=dbz_publication"}, complete: true},
		{name: "a replica's publication", sql: []string{`CREATE PUBLICATION everything FOR ALL TABLES`}, says: []string{"warning", "everything"}},
		{name: "default privileges", sql: []string{`CREATE ROLE $other; ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO $other`},
			says: []string{"warning", "$other"}},
		{name: "the application owns the database", sql: []string{`ALTER DATABASE $db OWNER TO $app`}, says: []string{"warning", "OWNER TO"}},
		{name: "a pruner with its own role", sql: []string{plainOutbox, relayRole, publication, createSlot}, prepare: func(w *world) {
			sql, _ := w.run("", "outbox-pruner", "-database.url", w.url("$pruner"), "-print-sql")
			w.psql(sql)
			w.prunerOptions = []string{"-database.url", w.url("$pruner")}
		}, finally: func(w *world) {
			w.require(`SELECT NOT has_table_privilege('$relay', 'outbox', 'DELETE') AND NOT has_table_privilege('$relay', 'outbox_pruner', 'INSERT')
				AND NOT pg_has_role('$relay', 'pg_read_all_stats', 'MEMBER')`)
		}},
	}
}

// dumpAndRestore replaces the database's content with a dump of it. The slot does not survive that.
func dumpAndRestore(options ...string) func(*world) {
	return func(w *world) {
		if !slices.Contains(options, "--schema-only") {
			w.write("postgres")
		}
		binaries, err := pgserver.FindComplete(w.t.Context(), w.db.Server.Major())
		if err != nil {
			w.t.Fatal(err)
		}
		dump, code := w.run("", append([]string{filepath.Join(binaries.Dir, "pg_dump"), "-d", w.db.DSN}, options...)...)
		if code != 0 {
			w.t.Fatal(dump)
		}
		w.exec(dropSlot, `DROP PUBLICATION IF EXISTS outbox_relay; DROP TABLE outbox_relay, outbox_pruner; DROP SCHEMA app CASCADE`)
		w.psql(dump)
	}
}

func confirmAhead(w *world) { w.db.ConfirmAhead(w.t, w.db.Name, pgtest.FarAhead) }

func silentStates() []state {
	const staging = `CREATE SCHEMA staging; CREATE TABLE staging.outbox (` + columns + `)`
	listed, inApp := []string{"table.include.list=public.outbox"}, []string{"app.outbox"}
	return []state{
		{name: "look-alike beside an explicit list", sql: []string{staging}, options: listed, says: []string{"warning", "staging.outbox"}, stop: true},
		{name: "look-alike beside an explicit list, checked", sql: []string{staging}, options: listed, history: setUp, checkFirst: true,
			says: []string{"staging.outbox"}},
		{name: "look-alike at a later setup", sql: []string{staging}, options: listed, history: setUp, says: []string{"staging.outbox"}, stop: true},
		{name: "cloned tenant", options: []string{"table.include.list=t_a.outbox"}, tables: []string{"t_a.outbox", "t_b.outbox"}, history: relayed,
			damage:  []string{`CREATE SCHEMA t_b; CREATE TABLE t_b.outbox (LIKE t_a.outbox INCLUDING ALL)`},
			prepare: func(w *world) { w.configure("table.include.list=t_.*[.]outbox") }, checkFirst: true, complete: true},
		{name: "slot ahead of the WAL", history: relayed, prepare: confirmAhead, checkFirst: true, says: []string{"the server's WAL ends at"}, complete: true},
		{name: "slot ahead of the WAL, without recovery", sql: []string{plainOutbox}, history: relayed, prepare: confirmAhead,
			exit: 2, says: []string{"replication slot"}, complete: true},
		{name: "restored schema", options: []string{appOutbox}, tables: inApp, history: relayed, prepare: dumpAndRestore("--schema=app"),
			exit: 2, says: []string{"replication slot"}, complete: true},
		{name: "restored schema that the relay owns", options: []string{appOutbox}, tables: inApp, history: relayed, prepare: func(w *world) {
			dumpAndRestore("--schema=app")(w)
			w.exec(`ALTER DATABASE $db OWNER TO $relay; ALTER TABLE app.outbox OWNER TO $relay`)
		}, checkFirst: true, complete: true},
		{name: "restored schema, polled", options: []string{appOutbox, polling}, tables: inApp, history: relayed, prepare: dumpAndRestore("--schema=app"),
			complete: true},
		{name: "schema-only dump", options: []string{appOutbox}, tables: inApp, history: setUp, prepare: func(w *world) {
			dumpAndRestore("--schema-only")(w)
			w.empty = true
		}, quiet: true, complete: true},
		{name: "pooler without replication", sql: []string{relayRole}, prepare: func(w *world) {
			w.configure("database.url="+pooler.Start(w.t, w.db.Server)(w.db.Name), "database.user=postgres")
		}, says: []string{keepsPolling, "-mode polling"}, stop: true},
	}
}

// invalidateSlot makes the server remove the WAL that the slot needs.
func invalidateSlot(w *world) {
	w.exec(`ALTER SYSTEM SET max_slot_wal_keep_size = 0`, `SELECT pg_reload_conf()`)
	wait.Until(w.t, timeout, "the slot is invalidated", func(context.Context) error {
		w.exec(`SELECT pg_logical_emit_message(true, 'filler', '')`, `SELECT pg_switch_wal()`, `CHECKPOINT`)
		if !w.holds(`SELECT wal_status = 'lost' FROM pg_replication_slots`) {
			return errors.New("it is still valid")
		}
		return nil
	})
	w.exec(`ALTER SYSTEM RESET max_slot_wal_keep_size`, `SELECT pg_reload_conf()`)
}

func lostSlotStates() []state {
	const accept, grant = `"repair": "UPDATE`, `"repair": "GRANT SELECT`
	const unnumbered = `ALTER TABLE outbox ADD position bigint, ADD created_at timestamptz DEFAULT now()`
	states := []state{
		{name: "invalidated slot", alone: true, prepare: invalidateSlot, checkFirst: true},
		{name: "invalidated slot, without recovery", alone: true, sql: []string{plainOutbox}, prepare: invalidateSlot, exit: 2, says: []string{"replication slot"}},
		{name: "lost slot and a deleted checkpoint row", common: true, damage: []string{deleteDelivered, dropSlot}, checkFirst: true, says: []string{"was deleted", accept}},
		{name: "lost slot and a doubted checkpoint", damage: []string{doubt, dropSlot}, checkFirst: true, says: []string{"could miss events", accept}},
		{name: "lost slot and a doubted checkpoint before polling", damage: []string{doubt, dropSlot}, changes: []string{polling},
			checkFirst: true, says: []string{"could miss events", accept}},
		{name: "unpublished rows and a doubted checkpoint", damage: []string{doubt, `ALTER PUBLICATION outbox_relay DROP TABLE outbox`},
			exit: 2, says: []string{"could miss events"}},
		{name: "recovery with an older progress table", options: []string{"slot.recover=true"}, damage: []string{olderProgress},
			checkFirst: true, says: []string{"lacks the columns"}},
		{name: "advanced slot and no index", common: true, damage: []string{advanceSlot, `DROP INDEX outbox_position_idx`}, checkFirst: true, says: []string{`"exit_code": 2`}},
		{name: "advanced slot and an unreadable sequence", damage: []string{advanceSlot, `REVOKE ALL ON ALL SEQUENCES IN SCHEMA public FROM $relay`},
			checkFirst: true, says: []string{`"exit_code": 2`}},
		{name: "dropped publication and row-level security", damage: []string{`ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`, `DROP PUBLICATION outbox_relay`},
			checkFirst: true, says: []string{"BYPASSRLS"}},
		{name: "lost slot before polling, without recovery", options: []string{"slot.recover=false"}, sql: []string{plainOutbox, identity}, changes: []string{polling},
			prepare: func(w *world) {
				w.setup("")
				w.exec(dropSlot)
			}, checkFirst: true, says: []string{"when_needed"}},
		{name: "doubted checkpoint", damage: []string{doubt}, checkFirst: true, says: []string{"would not survive", accept}},
		{name: "lost slot and a position without a sequence", sql: []string{plainOutbox, unnumbered}, damage: []string{dropSlot},
			checkFirst: true, says: []string{"-snapshot.order.by created_at"}},
		{name: "lost slot and an unreadable outbox", sql: []string{plainOutbox}, damage: []string{`REVOKE ALL ON outbox FROM $relay`, dropSlot},
			checkFirst: true, says: []string{grant, "when_needed"}},
	}
	for i := range states {
		states[i].history, states[i].pending, states[i].complete = relayed, true, true
	}
	return states
}

func positionStates() []state {
	states := []state{
		{name: "retyped position", common: true, damage: []string{retypePosition}, says: []string{"would stream", "its type is uuid"}},
		{name: "retyped position beside a serial id", sql: []string{serialIDOutbox}, options: []string{polling}, damage: []string{retypePosition}},
		{name: "renamed position", damage: []string{renamePosition}, says: []string{"would stream", "has no column position"}},
		{name: "replaced position", damage: []string{replacePosition}},
		{name: "retyped position, polled", options: []string{polling}, damage: []string{retypePosition}, says: []string{`"exit_code": 2`}},
		{name: "renamed position, polled", options: []string{polling}, damage: []string{renamePosition}, says: []string{`"exit_code": 2`}},
		{name: "replaced position, polled", options: []string{polling}, damage: []string{replacePosition}, says: []string{`"exit_code": 2`}},
	}
	for i := range states {
		states[i].history, states[i].pending, states[i].checkFirst, states[i].complete = relayed, true, true, true
	}
	return states
}

// migrate runs -print-ddl=migration in one transaction.
func migrate(w *world) {
	sql, code := w.relayCommand("-print-ddl=migration")
	if code != 0 {
		w.t.Fatal(sql)
	}
	w.exec("BEGIN")
	w.exec(sql[strings.Index(sql, "-- "):]) // without the notes on stderr
	w.exec("COMMIT")
	w.require(`SELECT EXISTS (SELECT FROM outbox_relay)`)
}

func migrationStates() []state {
	const done = "nothing was changed"
	long := "public." + strings.Repeat("x", 63)
	return []state{
		{name: "migration after a reset", sql: []string{relayRole}, prepare: func(w *world) {
			migrate(w)
			w.exec(`DROP SCHEMA public CASCADE; CREATE SCHEMA public`)
			migrate(w)
		}, says: []string{done}, complete: true},
		{name: "migration with the longest name", sql: []string{relayRole}, options: []string{"table.include.list=" + long}, tables: []string{long},
			prepare: migrate, says: []string{done}, complete: true},
		{name: "migration of an existing outbox", sql: []string{relayRole, plainOutbox}, options: []string{"slot.recover=true"},
			prepare: migrate, says: []string{done}, complete: true},
		{name: "migration of an existing outbox with Debezium's slot", sql: []string{relayRole, plainOutbox, publication, createSlot},
			prepare: migrate, complete: true},
	}
}
