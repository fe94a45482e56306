package security_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kfake"
	"golang.org/x/crypto/bcrypt"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// database is one that is ready for a relay, on a server that wants TLS from everybody but the tests themselves.
type database struct {
	*pgtest.DB
	authorities
	bootstrap string // brokers that let everybody in
	cluster   *kfake.Cluster
	scramRole string
}

const (
	certRole = "cert_relay"
	password = "a:pass/word@with?all#of%it"
	topic    = "outbox.event.Order"
	access   = "host all postgres 127.0.0.1/32 trust\nhostssl all " + certRole + " all cert\n"
)

var (
	byPassword = []string{"PGPASSWORD=" + password}
	loopback   = []net.IP{net.IPv4(127, 0, 0, 1)}
)

// TestPostgreSQL is one test, because a server takes a moment to start.
func TestPostgreSQL(t *testing.T) {
	t.Parallel()
	a := newAuthorities(t)
	certificate := issue(t, a.own, certs.Subject{Name: "server", IPs: loopback})
	server := pgtest.New(t, pgserver.Config{
		Settings: map[string]string{"ssl": "on", "ssl_ca_file": "root.crt", "password_encryption": "scram-sha-256"},
		Files: map[string][]byte{
			"server.crt": certificate.Certificate, "server.key": certificate.Key, "root.crt": a.own.Certificate(),
			"pg_hba.conf": []byte(access + "hostssl all +scram all scram-sha-256\n"),
		},
	})
	pgtest.CreateDB(t, server).Exec(t, "CREATE ROLE scram; CREATE ROLE "+certRole+" LOGIN REPLICATION")
	t.Run("at once", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *database){
			"TLS": tlsModes, "JDBC credentials": jdbcCredentials, "second line break": passwordWithASecondLineBreak,
			"passwords are never shown": passwordsAreNeverShown, "password is rotated": passwordIsRotated, "endpoint is guarded": endpointIsGuarded,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, newDatabase(t, server, a))
			})
		}
	})
	t.Run("certificate expires and is renewed", func(t *testing.T) { certificateExpires(t, newDatabase(t, server, a)) })
	t.Run("least privilege", func(t *testing.T) { leastPrivilege(t, newDatabase(t, server, a)) })
}

func newDatabase(t *testing.T, server *pgserver.Server, a authorities) *database {
	t.Helper()
	d := &database{DB: pgtest.CreateDB(t, server), authorities: a, scramRole: unique("relay_")}
	d.Exec(t, fmt.Sprintf("CREATE ROLE %s LOGIN REPLICATION PASSWORD '%s' IN ROLE scram", d.scramRole, password))
	d.Exec(t, schema.DDL+"; CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert')")
	d.Exec(t, slotrow.SQL(d.Name))
	d.bootstrap, d.cluster = kafkatest.NewFake(t, 1, []string{topic})
	return d
}

// args are a relay's, for a role on a host.
func (d *database) args(role, host string, extra ...string) []string {
	u := url.URL{Scheme: "postgres", User: url.User(role), Host: fmt.Sprintf("%s:%d", host, d.Server.Port()), Path: "/" + d.Name}
	return append([]string{"-database.url", u.String(), "-slot.name", d.Name, "-bootstrap.servers", d.bootstrap}, extra...)
}

// verified are the arguments of a relay that looks who the server is.
func (d *database) verified(extra ...string) []string {
	return d.args(d.scramRole, "127.0.0.1", append(extra, "-database.sslmode", "verify-full", "-database.sslrootcert", d.trust)...)
}

// arrives commits an event and waits until the topic holds so many.
func (d *database) arrives(t testing.TB, events int64) {
	t.Helper()
	d.Exec(t, "INSERT INTO outbox VALUES (gen_random_uuid(), 'Order', '1', 'Created', '{}')")
	wait.Until(t, within, "the event has arrived", func(context.Context) error {
		if got := d.cluster.PartitionInfo(topic, 0).HighWatermark; got != events {
			return fmt.Errorf("%d events have, want %d", got, events)
		}
		return nil
	})
}

// cutOff ends the relay's sessions.
func (d *database) cutOff(t testing.TB) {
	t.Helper()
	d.Exec(t, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1", d.scramRole)
}

func tlsModes(t *testing.T, d *database) {
	client := func(a *certs.Authority, name string) []string {
		i := issue(t, a, certs.Subject{Name: name})
		return []string{"-database.sslmode", "verify-full", "-database.sslrootcert", d.trust,
			"-database.sslcert", file(t, "client.crt", i.Certificate), "-database.sslkey", file(t, "client.key", i.Key)}
	}
	tests := []struct {
		name, role, host string
		args             []string
		code             int
		option           string // that is to be changed; "" if there is nothing wrong
	}{
		{"disable", d.scramRole, "127.0.0.1", []string{"-database.sslmode", "disable"}, exitRestart, "-database.sslmode"},
		{"allow", d.scramRole, "127.0.0.1", []string{"-database.sslmode", "allow"}, 0, ""},
		{"prefer", d.scramRole, "127.0.0.1", []string{"-database.sslmode", "prefer"}, 0, ""},
		{"require", d.scramRole, "127.0.0.1", []string{"-database.sslmode", "require"}, 0, ""},
		{"verify-ca", d.scramRole, "localhost", []string{"-database.sslmode", "verify-ca", "-database.sslrootcert", d.trust}, 0, ""},
		{"verify-full, channel binding", d.scramRole, "127.0.0.1", []string{"-database.sslmode", "verify-full", "-database.sslrootcert", d.trust}, 0, ""},
		{"another name", d.scramRole, "localhost", []string{"-database.sslmode", "verify-full", "-database.sslrootcert", d.trust}, exitRestart, "-database.hostname"},
		{"authority without a mode", d.scramRole, "localhost", []string{"-database.sslrootcert", d.trust}, 0, ""},
		{"another authority without a mode", d.scramRole, "127.0.0.1", []string{"-database.sslrootcert", d.wrongTrust}, exitRestart, "-database.sslrootcert"},
		{"another authority", d.scramRole, "127.0.0.1", []string{"-database.sslmode", "verify-ca", "-database.sslrootcert", d.wrongTrust}, exitRestart, "-database.sslrootcert"},
		{"the system's authorities", d.scramRole, "127.0.0.1", []string{"-database.sslmode", "verify-full", "-database.sslrootcert", "system"}, exitRestart, "-database.sslrootcert"},
		{"authority missing", d.scramRole, "127.0.0.1", []string{"-database.sslrootcert", d.trust + ".none"}, exitConfig, "database.sslrootcert: open"},
		{"key missing", certRole, "127.0.0.1", []string{"-database.sslmode", "require", "-database.sslcert", d.trust, "-database.sslkey", d.trust + ".none"}, exitConfig, "database.sslkey: open"},
		{"client certificate", certRole, "127.0.0.1", client(d.own, certRole), 0, ""},
		{"no client certificate", certRole, "127.0.0.1", []string{"-database.sslmode", "require"}, exitRestart, "-database.sslcert"},
		{"client certificate of another authority", certRole, "127.0.0.1", client(d.other, certRole), exitRestart, "-database.sslcert"},
		{"client certificate of somebody else", certRole, "127.0.0.1", client(d.own, "somebody"), exitRestart, "-database.sslcert"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			env := byPassword
			if strings.HasSuffix(test.name, "channel binding") {
				env = append([]string{"PGCHANNELBINDING=require"}, env...)
			}
			check(t, test.code, test.option, env, d.args(test.role, test.host, test.args...)...)
		})
	}
	// Anybody can get a certificate from one of the system's CAs, so without a root certificate the host name must match.
	t.Run("verify-ca without a root certificate", func(t *testing.T) {
		env := append([]string{"SSL_CERT_FILE=" + d.trust}, byPassword...)
		check(t, 0, "", env, d.args(d.scramRole, "127.0.0.1", "-database.sslmode", "verify-ca")...)
		check(t, exitRestart, "set -database.sslrootcert to the server's own CA", env, d.args(d.scramRole, "localhost", "-database.sslmode", "verify-ca")...)
	})
	t.Run("the administrator inherits the mode", func(t *testing.T) {
		relay := fmt.Sprintf("postgres://%s@127.0.0.1:%d/%s?sslmode=verify-full&sslrootcert=%s", d.scramRole, d.Server.Port(), d.Name, d.trust)
		admin := fmt.Sprintf("OUTBOX_RELAY_SETUP_URL=postgres://postgres@localhost:%d/%s", d.Server.Port(), d.Name)
		args := []string{"-database.url", relay, "-slot.name", d.Name, "-bootstrap.servers", d.bootstrap, "-slot.create", "-setup"}
		proctest.Launch(t, procs.Config{Args: args, Env: append([]string{admin}, byPassword...)}).MustEnd(t, exitRestart, "inherited the relay's TLS mode")
		proctest.Launch(t, procs.Config{Args: args, Env: append([]string{admin + "?sslmode=require"}, byPassword...)}).MustEnd(t, 0)
	})
	t.Run("server without TLS", func(t *testing.T) {
		check(t, exitRestart, "-database.sslmode disable", nil, "-database.url", strings.Replace(pgtest.NewDB(t).DSN, "disable", "require", 1), "-bootstrap.servers", d.bootstrap)
	})
}

// passwordsAreNeverShown gives a password in every way, right and wrong.
func passwordsAreNeverShown(t *testing.T, d *database) {
	in := url.URL{Scheme: "postgres", User: url.UserPassword(d.scramRole, password), Host: fmt.Sprintf("127.0.0.1:%d", d.Server.Port()), Path: "/" + d.Name, RawQuery: "sslmode=require"}
	words := fmt.Sprintf("host=127.0.0.1 port=%d user=%s password=%s dbname=%s sslmode=require", d.Server.Port(), d.scramRole, password, d.Name)
	secrets := []string{password, url.QueryEscape(password), in.User.String()}
	tests := []struct {
		name      string
		args, env []string
		shown     bool // to everybody who can run ps
	}{
		{"in the URL", []string{"-database.url", in.String()}, nil, true},
		{"in a keyword string", []string{"-database.url", words}, nil, true},
		{"as an option", []string{"-database.password", password}, nil, true},
		{"in the environment", nil, []string{"OUTBOX_RELAY_DATABASE_PASSWORD=" + password}, false},
		{"in libpq's environment", nil, byPassword, false},
		{"in a file", []string{"-database.password.file", file(t, "password", []byte(password+"\n"))}, nil, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			log := hidesAll(t, visitor{}, test.env, d.args(d.scramRole, "127.0.0.1", test.args...), secrets)
			if warned := strings.Contains(log, "secrets on the command line"); warned != test.shown {
				t.Errorf("a warning of what ps shows: %t, want %t:\n%s", warned, test.shown, log)
			}
		})
	}
	const wrong = "Xy7MarkerWrong"
	hides(t, "the refusal", check(t, exitRestart, "password authentication failed", nil, d.verified("-database.password", wrong)...), wrong)
}

// passwordIsRotated changes the password at the server first, which ends nothing; the relay meets it when its sessions
// are cut, keeps trying, and goes on when its file says the new one.
func passwordIsRotated(t *testing.T, d *database) {
	secret, passfile := file(t, "password", nil), file(t, "pgpass", nil)
	escape := strings.NewReplacer(`\`, `\\`, `:`, `\:`)
	tests := []struct {
		name      string
		args, env []string
		rotate    func(password string)
	}{
		{"password file", []string{"-database.password.file", secret}, nil, func(password string) { write(t, secret, []byte(password+"\n")) }},
		{".pgpass", nil, []string{"PGPASSFILE=" + passfile}, func(password string) {
			write(t, passfile, fmt.Appendf(nil, "127.0.0.1:%d:%s:%s:%s\n", d.Server.Port(), d.Name, d.scramRole, escape.Replace(password)))
		}},
	}
	current := password
	for n, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			test.rotate(current)
			r := stream(t, test.env, d.verified(test.args...)...)
			current += "2"
			d.Exec(t, fmt.Sprintf("ALTER ROLE %s PASSWORD '%s'", d.scramRole, current))
			mark := r.Mark()
			d.cutOff(t)
			if _, err := r.WaitLog(wait.Context(t, within), mark, procs.Contains("password authentication failed")); err != nil {
				t.Fatal(err)
			}
			test.rotate(current)
			r.Await(t, mark, "streaming")
			d.arrives(t, int64(n+1))
			r.Stop(t)
		})
	}
}

// endpointIsGuarded gives the relay a web.config.file and asks it with and without proof.
func endpointIsGuarded(t *testing.T, d *database) {
	const webPassword = "Xy7MarkerWebPassword"
	i, dir := issue(t, d.own, certs.Subject{Name: "relay", IPs: loopback}), t.TempDir()
	hash, err := bcrypt.GenerateFromPassword([]byte(webPassword), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	write(t, dir+"/cert.pem", i.Certificate)
	write(t, dir+"/key.pem", i.Key)
	config := write(t, dir+"/web.yml", fmt.Appendf(nil, "tls_server_config:\n  cert_file: cert.pem\n  key_file: key.pem\nbasic_auth_users:\n  prometheus: %s\n", hash))
	args, trusting := d.verified("-web.config.file", config), &tls.Config{RootCAs: d.own.Pool()}
	hidesAll(t, visitor{trusting, "prometheus", webPassword}, byPassword, args, []string{password, webPassword, string(hash)})
	r := stream(t, byPassword, args...)
	if status, _ := (visitor{tls: trusting}).get(t, r.Addr, "/status"); status != http.StatusUnauthorized {
		t.Errorf("without a password: status %d", status)
	}
	r.Stop(t)
}

// certificateExpires: an expired certificate is refused, and a renewed one taken without a restart.
func certificateExpires(t *testing.T, d *database) {
	r := stream(t, byPassword, d.verified()...)
	d.certify(t, certs.Subject{Name: "server", IPs: loopback, Expired: true})
	check(t, exitRestart, "renew the server certificate", byPassword, d.verified()...)
	mark := r.Mark()
	d.cutOff(t)
	r.Await(t, mark, "replication session lost, connecting again")
	d.certify(t, certs.Subject{Name: "server", IPs: loopback})
	r.Await(t, mark, "streaming")
	d.arrives(t, 1)
	r.Stop(t)
}

// certify replaces the server's certificate and waits until it is in use.
func (d *database) certify(t testing.TB, s certs.Subject) {
	t.Helper()
	i := issue(t, d.own, s)
	if err := errors.Join(d.Server.WriteFile("server.crt", i.Certificate), d.Server.WriteFile("server.key", i.Key)); err != nil {
		t.Fatal(err)
	}
	d.Exec(t, "SELECT pg_reload_conf()")
	pair, err := tls.X509KeyPair(i.Certificate, i.Key)
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, within, "the new certificate is in use", func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, strings.Replace(d.DSN, "disable", "require", 1))
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		if serving := conn.PgConn().Conn().(*tls.Conn).ConnectionState().PeerCertificates[0].Raw; !slices.Equal(serving, pair.Certificate[0]) {
			return errors.New("it is still the old one")
		}
		return nil
	})
}

// documented is what docs/postgresql.md tells to run for the role and the publication, and to put into pg_hba.conf.
func documented(t testing.TB) (sql []string, hba string) {
	t.Helper()
	text, err := os.ReadFile("../../docs/postgresql.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(text), "\n## Role and publication\n")
	block := regexp.MustCompile("(?s)```sql\n(.*?)```").FindStringSubmatch(section)
	line := regexp.MustCompile(`(?m)^ *(hostssl .*)$`).FindStringSubmatch(section)
	if !found || block == nil || line == nil {
		t.Fatal("the document has no SQL for the role, or no line for pg_hba.conf")
	}
	return strings.SplitAfter(strings.TrimSpace(block[1]), ";"), line[1]
}

// leastPrivilege gives the relay what the document says for one without a progress table, and nothing else: the role is made by a superuser, all the rest
// by an owner of the table who is none. The relay may not even read the table.
func leastPrivilege(t *testing.T, d *database) {
	sql, hba := documented(t)
	hba = strings.NewReplacer("shop", d.Name, "10.0.0.0/8", "127.0.0.1/32").Replace(hba)
	if err := d.Server.WriteFile("pg_hba.conf", []byte(access+hba+"\n")); err != nil {
		t.Fatal(err)
	}
	d.Exec(t, "SELECT pg_reload_conf()")
	d.Exec(t, `DROP TABLE outbox_relay; DROP PUBLICATION outbox_relay; CREATE ROLE app; ALTER TABLE outbox OWNER TO app;
		GRANT CREATE ON DATABASE `+d.Name+` TO app; REVOKE ALL ON SCHEMA public FROM PUBLIC; GRANT USAGE ON SCHEMA public TO app`)
	conn := d.Connect(t)
	for _, statement := range sql {
		as := "SET ROLE app"
		if strings.Contains(statement, "CREATE ROLE") {
			as = "RESET ROLE"
		}
		if _, err := conn.Exec(t.Context(), as+"; "+statement); err != nil {
			t.Fatalf("%s; %s: %v", as, statement, err)
		}
	}
	d.scramRole = "outbox_relay"
	d.Exec(t, `ALTER ROLE outbox_relay PASSWORD 'its own'`)
	env := []string{"PGPASSWORD=its own"}
	check(t, 0, "", env, d.verified("-progress.table", "none")...)
	r := stream(t, env, d.verified("-progress.table", "none")...)
	d.arrives(t, 1)
	r.Stop(t)
	var more []string
	err := conn.QueryRow(t.Context(), `SELECT array_remove(ARRAY[
			CASE WHEN rolsuper THEN 'SUPERUSER' END, CASE WHEN rolcreaterole THEN 'CREATEROLE' END, CASE WHEN rolcreatedb THEN 'CREATEDB' END,
			CASE WHEN rolbypassrls THEN 'BYPASSRLS' END, CASE WHEN has_schema_privilege(oid, 'public', 'USAGE') THEN 'USAGE on the schema' END,
			CASE WHEN has_table_privilege(oid, 'outbox', 'SELECT, INSERT, UPDATE, DELETE, TRUNCATE') THEN 'a right on the table' END,
			CASE WHEN EXISTS (SELECT FROM pg_auth_members WHERE member = r.oid) THEN 'a membership' END], NULL)
		FROM pg_roles r WHERE rolname = 'outbox_relay'`).Scan(&more)
	if err != nil || len(more) > 0 {
		t.Errorf("the role has %s (%v)", strings.Join(more, ", "), err)
	}
}
