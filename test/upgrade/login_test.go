package upgrade_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// loginRecorder asks each client for its password, as PostgreSQL does, and then disconnects.
type loginRecorder struct {
	address string
	logins  chan string
}

func newLoginRecorder(t *testing.T) *loginRecorder {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &loginRecorder{address: listener.Addr().String(), logins: make(chan string, 1)}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			login, ok := readLogin(conn)
			if ok && len(r.logins) == 0 {
				r.logins <- login
			}
			_ = conn.Close() // the client is refused either way
		}
	}()
	t.Cleanup(func() { _ = listener.Close() })
	return r
}

func readLogin(conn net.Conn) (login string, ok bool) {
	backend := pgproto3.NewBackend(conn, conn)
	first, _ := backend.ReceiveStartupMessage()
	if _, wantsTLS := first.(*pgproto3.SSLRequest); wantsTLS {
		if _, err := conn.Write([]byte("N")); err != nil {
			return "", false
		}
		first, _ = backend.ReceiveStartupMessage()
	}
	startup, ok := first.(*pgproto3.StartupMessage)
	if !ok {
		return "", false
	}
	backend.Send(&pgproto3.AuthenticationCleartextPassword{})
	if backend.Flush() != nil {
		return "", false
	}
	second, _ := backend.Receive()
	password, ok := second.(*pgproto3.PasswordMessage)
	if !ok {
		return "", false
	}
	return fmt.Sprintf("%s:%s/%s", startup.Parameters["user"], password.Password, startup.Parameters["database"]), true
}

// requireLogin runs a program, which must log in here as USER:PASSWORD/DATABASE.
func (r *loginRecorder) requireLogin(t *testing.T, program procs.Config, want string) {
	t.Helper()
	process := proctest.StartProgram(t, program)
	var got string
	select {
	case got = <-r.logins:
	case <-process.Done():
		if len(r.logins) > 0 {
			got = <-r.logins
		}
	case <-time.After(proctest.Patience):
	}
	if got != want {
		t.Errorf("%s logs in as %q, want %q\n%s", filepath.Base(program.Path), got, want, process.Tail(5))
	}
}

// filesystem is a directory that stands for the root of a host or container.
type filesystem string

// rebase moves the absolute paths that the deployment files use into the directory.
func (f filesystem) rebase(text string) string {
	var pairs []string
	for _, prefix := range []string{"/etc/outbox-", "/run/secrets/", "/run/credentials/"} {
		pairs = append(pairs, prefix, string(f)+prefix)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func (f filesystem) write(t *testing.T, path, content string) {
	t.Helper()
	path = filepath.Join(string(f), path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// command returns a command line of the deployment files as a program of the given version.
func (f filesystem) command(version programs, words, env []string) procs.Config {
	program := procs.Config{Path: version.relay}
	if filepath.Base(words[0]) == "outbox-pruner" {
		program.Path = version.pruner
	}
	for _, word := range words[1:] {
		program.Args = append(program.Args, f.rebase(word))
	}
	program.Args = append(program.Args, "-web.listen-address=127.0.0.1:0")
	for _, variable := range env {
		program.Env = append(program.Env, f.rebase(variable))
	}
	return program
}

// The recorder has no TLS, so it sees no login from a pruner that keeps the file's sslmode.
func TestPrunerURLKeepsTheSharedLogin(t *testing.T) {
	t.Parallel()
	const url = "postgres://relay@SERVER/shop"
	for name, test := range map[string]struct {
		lines    string
		variable string
		flag     string
		want     string
	}{
		"password and variable": {"database.sslmode=disable", url, "", relayLogin},
		"password and flag":     {"database.sslmode=disable", "", url, relayLogin},
		"password and prefix":   {"pruner.database.url=" + url, "", "", relayLogin},
		"TLS and variable":      {"database.sslmode=verify-full", url, "", ""},
		"TLS and flag":          {"database.sslmode=require", "", url, ""},
		"TLS and prefix":        {"database.sslmode=verify-full\npruner.database.url=" + url, "", "", ""},
		"its own TLS mode":      {"database.sslmode=verify-full", "postgres://pruner:own@SERVER/shop?sslmode=disable", "", "pruner:own/shop"},
	} {
		forPreviousAndCurrent(t, name, func(t *testing.T, _ string, version programs) {
			relayServer := newLoginRecorder(t)
			h := newHost(t, map[string]string{
				"outbox.conf":       strings.ReplaceAll(sharedConf, "SERVER", relayServer.address) + test.lines,
				"database-password": "database-password",
			})
			address := strings.NewReplacer("SERVER", h.address)
			words := []string{"outbox-pruner", "-config=" + configDir + "outbox.conf", "-once"}
			if test.flag != "" {
				words = append(words, "-database.url="+address.Replace(test.flag))
			}
			pruner := h.command(version, words, []string{"OUTBOX_PRUNER_DATABASE_URL=" + address.Replace(test.variable)})
			if test.want != "" {
				h.requireLogin(t, pruner, test.want)
			} else if out := rawOutput(t, pruner.Path, pruner.Env, pruner.Args...); !strings.Contains(out, "server refused TLS") || len(h.logins) > 0 {
				t.Errorf("the pruner does not insist on TLS:\n%s", out)
			}
		})
	}
}
