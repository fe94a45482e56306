package setup_test

import (
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const project = ".abcdefghij"

// projectPooler imitates Supabase's pooler, which passes the login ROLE.PROJECT on as ROLE. It returns its address.
func projectPooler(t *testing.T, server string) string {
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
			running.Go(func() { forwardWithoutProject(t, client, server) })
		}
	})
	return listener.Addr().String()
}

func forwardWithoutProject(t *testing.T, client net.Conn, server string) {
	defer client.Close() //nolint:errcheck // the test has ended for this client
	message, _ := pgproto3.NewBackend(client, client).ReceiveStartupMessage()
	startup, ok := message.(*pgproto3.StartupMessage)
	if !ok {
		return
	}
	upstream, err := new(net.Dialer).DialContext(t.Context(), "tcp", server)
	if err != nil {
		return
	}
	startup.Parameters["user"] = strings.TrimSuffix(startup.Parameters["user"], project)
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
	r := newShell(t, pgtest.NewDB(t))
	pooled, err := url.Parse(r.db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	role := r.db.Name
	r.env = append(r.env, "PGHOST="+pooled.Hostname(), "PGPORT="+pooled.Port())
	pooled.Host, pooled.User, pooled.RawQuery = projectPooler(t, pooled.Host), url.User(role+project), "sslmode=disable"
	const setup = ` -setup.url "$ADMIN_URL" -setup`
	direct := r.command + " -mode polling"
	throughPooler := strings.Replace(direct, `"$DATABASE_URL"`, "'"+pooled.String()+"'", 1)

	advice := `direct address, and with "` + role + `" as the user`
	for _, command := range []string{setup, " -check"} {
		if out, err := r.shell(throughPooler + command); err == nil || !strings.Contains(out, advice) {
			t.Errorf("%s: got %v, want a failure with %q:\n%s", command, err, advice, out)
		}
	}
	if created := pgtest.Lines(t, r.db, `SELECT rolname::text FROM pg_roles WHERE starts_with(rolname, current_database())`); len(created) > 0 {
		t.Errorf("the setup has created %q", created)
	}

	r.mustShell(direct + setup)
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
