package deploy_test

import (
	"fmt"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const peerTopic = "outbox.event.Order"

// peerHost has the packaged outbox.conf, and a database that admits the relay by peer authentication.
type peerHost struct {
	t         *testing.T
	db        *pgtest.DB
	dir       string // stands for /etc/outbox-relay
	config    string // the text of outbox.conf
	bootstrap string
}

func newPeerHost(t *testing.T) *peerHost {
	t.Helper()
	account, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	server := pgtest.New(t, pgserver.Config{Files: map[string][]byte{
		"pg_hba.conf":   []byte("host all postgres 127.0.0.1/32 trust\nlocal all outbox_relay peer map=here\n"),
		"pg_ident.conf": fmt.Appendf(nil, "here %s outbox_relay\n", account.Username), // stands for User=outbox_relay
	}})
	h := &peerHost{t: t, db: pgtest.CreateDB(t, server), dir: t.TempDir()}
	h.bootstrap, _ = kafkatest.NewFake(t, 1, []string{peerTopic})
	h.config = strings.ReplaceAll(read(t, "deploy/systemd/outbox.conf"), "/etc/outbox-relay", h.dir)
	h.replaceOption("database.url", fmt.Sprintf("database.url=postgres://outbox_relay@/%s?host=%s&port=%d", h.db.Name, server.SocketDir(), server.Port()))
	h.replaceOption("bootstrap.servers", "bootstrap.servers="+h.bootstrap)
	h.replaceOption("web.listen-address", "web.listen-address=127.0.0.1:0")
	return h
}

func (h *peerHost) replaceOption(name, line string) {
	h.t.Helper()
	option := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + `=.*$`)
	if !option.MatchString(h.config) {
		h.t.Fatalf("outbox.conf does not set %s", name)
	}
	h.config = option.ReplaceAllLiteralString(h.config, line)
}

func (h *peerHost) writeConfig() (path string) {
	h.t.Helper()
	return writeFile(h.t, filepath.Join(h.dir, "outbox.conf"), h.config)
}

func (h *peerHost) setUp() (output string) {
	h.t.Helper()
	env := []string{"OUTBOX_RELAY_SETUP_URL=" + h.db.DSN, "PGPASSFILE=" + filepath.Join(h.dir, "no-pgpass")}
	return runIn(h.t, h.dir, env, proctest.Build(h.t, procs.RelayPackage), "-config", h.writeConfig(), "-setup")
}

func (h *peerHost) roleHasPassword() bool {
	h.t.Helper()
	var has bool
	err := h.db.Connect(h.t).QueryRow(h.t.Context(), `SELECT rolpassword IS NOT NULL FROM pg_authid WHERE rolname = 'outbox_relay'`).Scan(&has)
	if err != nil {
		h.t.Fatal(err)
	}
	return has
}

// requireDelivery runs the relay with the credential database-password, as its unit does.
func (h *peerHost) requireDelivery(credential string) {
	h.t.Helper()
	variable := advised(h.t, "deploy/systemd/outbox-relay.service", `Environment=(\w+)=/run/credentials/%n/database-password`)
	file := writeFile(h.t, filepath.Join(h.t.TempDir(), "database-password"), credential)
	relay := proctest.Launch(h.t, procs.Config{Args: []string{"-config", h.writeConfig()}, Env: []string{variable + "=" + file}}).Streaming(h.t)
	h.db.Exec(h.t, `INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ('Order', '7', 'Placed', '{}')`)
	kafkatest.Read(h.t, strings.Split(h.bootstrap, ","), kafkatest.Count(1), peerTopic)
	relay.Stop(h.t)
}

// advised returns the group of a pattern in a file of the repository. A space in the pattern also matches a line break.
func advised(t *testing.T, path, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(strings.Join(strings.Fields(read(t, path)), " "))
	if match == nil {
		t.Fatalf("nothing in %s matches %s", path, pattern)
	}
	return match[1]
}

// With a password, any local user who guesses it could log in over TCP, and copy the whole cluster.
func TestPeerLoginGetsNoPassword(t *testing.T) {
	t.Parallel()
	const page = "deploy/README.md"
	h := newPeerHost(t)
	h.replaceOption(advised(t, page, "the role should have no password\\.\\*\\* Remove `(\\S+)` from `outbox.conf`"), "")
	if report, want := h.setUp(), advised(t, page, "must report that it creates the role `([^`]+)`"); !strings.Contains(report, want) {
		t.Errorf("-setup does not report %q:\n%s", want, report)
	}
	h.requireDelivery(advised(t, page, `SetCredential=database-password:(\S+)`))
	if h.roleHasPassword() {
		t.Error("the role has a password")
	}
}

func TestManualRemovesThePasswordOfAPeerLogin(t *testing.T) {
	t.Parallel()
	const placeholder = "unused"
	h := newPeerHost(t)
	writeFile(t, filepath.Join(h.dir, "database-password"), placeholder)
	if h.setUp(); !h.roleHasPassword() {
		t.Fatal("the placeholder did not become the role's password")
	}
	h.db.Exec(t, advised(t, "deploy/README.md", "has got one, run `([^`]+)`"))
	if h.setUp(); h.roleHasPassword() {
		t.Error("the role has a password after the repair and another -setup")
	}
	h.requireDelivery(placeholder)
}
