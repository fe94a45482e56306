package agreement_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// deployment is a state, with what else its operator's script depends on.
type deployment struct {
	state
	mustWork   bool // with the previous release
	tls        bool
	noPruner   bool
	setupEnv   []string       // variables of the administrator's -setup
	afterSetup func(w *world) // follows the first -setup
}

func asDeployments(states []state) (all []deployment) {
	for _, s := range states {
		all = append(all, deployment{state: s})
	}
	return all
}

// generateDeployment adds to a generated state one of the ways to give the pruner a login, or leaves the pruner out.
func generateDeployment(seed uint64) deployment {
	d := deployment{state: generate(seed)}
	d.name = fmt.Sprintf("seed %d", seed)
	d.checkFirst = false // without -setup, a release delivers on few of the states
	role := "$relay"
	if slices.Contains(d.options, ownPruner) {
		role = "$pruner"
	}
	logins := []func(*world){nil, prunerURLInFile(role), prunerURLInVariable(role), prunerURLInFlag(role), nil}
	choice := int(seed % uint64(len(logins)))
	d.noPruner = choice == len(logins)-1
	d.prepare = inOrder(d.prepare, logins[choice])
	return d
}

func inOrder(steps ...func(*world)) func(*world) {
	return func(w *world) {
		for _, do := range steps {
			if do != nil {
				do(w)
			}
		}
	}
}

func prunerURLInFile(role string) func(*world) {
	return func(w *world) { w.configure("pruner.database.url=" + w.url(role)) }
}

func prunerURLInVariable(role string) func(*world) {
	return func(w *world) { w.env = append(w.env, "OUTBOX_PRUNER_DATABASE_URL="+w.url(role)) }
}

func prunerURLInFlag(role string) func(*world) {
	return func(w *world) { w.prunerOptions = []string{"-database.url", w.url(role)} }
}

// verifiesServer gives the shared options a root certificate, and the pruner a URL without TLS parameters.
func verifiesServer(prunerHost string) func(*world) {
	return func(w *world) {
		var root []byte
		if err := w.conn.QueryRow(w.t.Context(), `SELECT pg_read_binary_file($1)`, rootCertificate).Scan(&root); err != nil {
			w.t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(w.dir, rootCertificate), root, 0o600); err != nil {
			w.t.Fatal(err)
		}
		address, _, _ := strings.Cut(w.url("$pruner"), "?")
		w.configure("database.sslmode=verify-full", "database.sslrootcert="+rootCertificate,
			"pruner.database.url="+strings.Replace(address, "127.0.0.1", prunerHost, 1))
	}
}

// deployments are the named states on which a release must work.
func deployments() []deployment {
	all := namedDeployments()
	for i := range all {
		all[i].mustWork = true
	}
	return all
}

func namedDeployments() []deployment {
	const owner = `CREATE ROLE $owner LOGIN CREATEROLE; ALTER DATABASE $db OWNER TO $owner; GRANT CREATE ON SCHEMA public TO $owner`
	const inbox = `CREATE TABLE inbox (id uuid PRIMARY KEY, processed_at timestamptz NOT NULL); GRANT SELECT, DELETE ON inbox TO $relay`
	return []deployment{
		{state: state{name: "pruner's role in the file", options: []string{ownPruner}}},
		{state: state{name: "pruner's URL in a variable, with the shared password", role: "scram_c", options: []string{"database.password=secret"},
			prepare: prunerURLInVariable("$relay")}},
		{state: state{name: "pruner's URL with the shared TLS options", prepare: verifiesServer("127.0.0.1")}, tls: true},
		{state: state{name: "pruner's URL with a host that the certificate lacks", prepare: verifiesServer("localhost")}, tls: true},
		{state: state{name: "row-level security without a pruner", sql: []string{plainOutbox, `ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`}},
			noPruner: true},
		{state: state{name: "published deletes without an identity or a pruner",
			sql: []string{keylessOutbox, `CREATE PUBLICATION outbox_relay FOR TABLE outbox`, createSlot}}, noPruner: true},
		{state: state{name: "read-only role, and a serial id", sql: []string{serialIDOutbox}, history: relayed,
			damage: []string{`ALTER ROLE $relay SET default_transaction_read_only = on`}}, noPruner: true},
		{state: state{name: "slot recovery with an unusable position", options: []string{"slot.recover=true"},
			sql: []string{plainOutbox, identity + " (INCREMENT 50)", publication, createSlot}}},
		{state: state{name: "row-level security on the progress table of a stream", history: relayed, damage: []string{progressRLS}}, noPruner: true},
		{state: state{name: "inbox that follows the setup", options: []string{"inbox.table=public.inbox"}},
			afterSetup: func(w *world) { w.exec(inbox) }},
		{state: state{name: "PGPASSWORD of the administrator", role: "scram_d", sql: []string{relayRole + " PASSWORD 'secret'"},
			prepare: func(w *world) { w.env = append(w.env, "PGPASSWORD=secret") }}, setupEnv: []string{"PGPASSWORD=of-the-administrator"}},
		{state: state{name: "pruner's URL, and an administrator who is no superuser", sql: []string{owner}, admin: "$owner",
			options: []string{polling}, prepare: prunerURLInFile("$pruner")}},
		{state: state{name: "two outboxes with an envelope", tables: []string{"public.outbox", "public.audit"},
			sql: []string{plainOutbox, `ALTER TABLE outbox ADD tenant bigint DEFAULT 7; CREATE TABLE audit (LIKE outbox INCLUDING ALL)`},
			options: []string{"table.include.list=public.outbox,public.audit", "table.fields.additional.placement=tenant:envelope,type:header",
				"value.converter=json", "value.converter.schemas.enable=false"}}},
	}
}
