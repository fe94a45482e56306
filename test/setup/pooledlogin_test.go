package setup_test

import (
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const project = ".abcdefghij"

// projectPooler passes the login ROLE.PROJECT on as ROLE, and returns its address. Like Supabase's pooler, it answers
// by itself for a role that it does not know.
func projectPooler(t *testing.T, server string, knows func(role string) bool) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { forwardWithoutProject(t, client, server, knows) })
		}
	})
	return listener.Addr().String()
}

func forwardWithoutProject(t *testing.T, client net.Conn, server string, knows func(role string) bool) {
	defer client.Close() //nolint:errcheck // the test has ended for this client
	backend := pgproto3.NewBackend(client, client)
	message, _ := backend.ReceiveStartupMessage()
	startup, ok := message.(*pgproto3.StartupMessage)
	if !ok {
		return
	}
	startup.Parameters["user"] = strings.TrimSuffix(startup.Parameters["user"], project)
	if !knows(startup.Parameters["user"]) {
		backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "XX000", Message: "(EAUTHQUERY) user not found in the database"})
		_ = backend.Flush() // the client sees a failure as a closed connection
		return
	}
	upstream, err := new(net.Dialer).DialContext(t.Context(), "tcp", server)
	if err != nil {
		return
	}
	frontend := pgproto3.NewFrontend(upstream, upstream)
	frontend.Send(startup)
	_ = frontend.Flush() // the client sees a failure as a closed connection
	var requests sync.WaitGroup
	requests.Go(func() {
		_, _ = io.Copy(upstream, client)
		_ = upstream.Close()
	})
	_, _ = io.Copy(client, upstream)
	_ = client.Close()
	requests.Wait()
}

func TestSetupCreatesNoRoleNamedLikeAPoolersLogin(t *testing.T) {
	t.Parallel()
	for name, looksUpRoles := range map[string]bool{"the pooler's error": true, "the server's error": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			setUpBehindPooler(t, looksUpRoles)
		})
	}
}

func setUpBehindPooler(t *testing.T, looksUpRoles bool) {
	r := newShell(t, pgtest.NewDB(t))
	pooled, err := url.Parse(r.db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	role := r.db.Name
	r.env = append(r.env, "PGHOST="+pooled.Hostname(), "PGPORT="+pooled.Port())
	var created atomic.Bool
	knows := func(string) bool { return !looksUpRoles || created.Load() }
	pooled.Host, pooled.User, pooled.RawQuery = projectPooler(t, pooled.Host, knows), url.User(role+project), "sslmode=disable"
	const setup = ` -setup.url "$ADMIN_URL" -setup`
	direct := r.command + " -mode polling"
	throughPooler := strings.Replace(direct, `"$DATABASE_URL"`, "'"+pooled.String()+"'", 1)

	advice := `direct address, and with "` + role + `" as the user`
	for _, command := range []string{setup, " -check"} {
		if out, err := r.shell(throughPooler + command); err == nil || !strings.Contains(out, advice) {
			t.Errorf("%s: got %v, want a failure with %q:\n%s", command, err, advice, out)
		}
	}
	if roles := pgtest.Lines(t, r.db, `SELECT rolname::text FROM pg_roles WHERE starts_with(rolname, current_database())`); len(roles) > 0 {
		t.Errorf("the setup has created %q", roles)
	}

	r.mustShell(direct + setup)
	created.Store(true)
	r.mustShell(throughPooler + setup) // as in every later deployment
	r.start(throughPooler)
	r.exec(`INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ('order', '1', 'paid', '1')`)
	r.awaitEvents(1, 1)
}

func TestSetupCreatesARoleWithADot(t *testing.T) {
	t.Parallel()
	r := newShell(t, pgtest.NewDB(t))
	command := r.command + " -mode polling -database.user " + r.db.Name + ".relay"
	r.mustShell(command + ` -setup.url "$ADMIN_URL" -setup`)
	r.check(command, 0)
}
