package agreement_test

import (
	"context"
	"crypto/rand"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// rootCertificate is the name of the file in a TLS server's data directory that verifies the server.
const rootCertificate = "root.crt"

// loggingServer records each login.
func loggingServer() pgserver.Config {
	return pgserver.Config{
		Settings: map[string]string{"log_connections": "on"},
		Files:    map[string][]byte{"pg_hba.conf": []byte(hba)},
	}
}

// ownServer starts a server for one deployment. With TLS, its certificate names the address 127.0.0.1, but not localhost.
func (d deployment) ownServer(t *testing.T, sharedMajor int) *pgserver.Server {
	config := loggingServer()
	if d.since > sharedMajor {
		config.Major = pgtest.NewestMajor
	}
	if d.tls {
		authority, err := certs.NewAuthority("test")
		if err != nil {
			t.Fatal(err)
		}
		issued, err := authority.Issue(certs.Subject{Name: "server", IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
		if err != nil {
			t.Fatal(err)
		}
		config.Settings["ssl"] = "on"
		config.Files["server.crt"], config.Files["server.key"], config.Files[rootCertificate] = issued.Certificate, issued.Key, authority.Certificate()
	}
	return pgtest.New(t, config)
}

// dropRole runs as a cleanup, when the test's own context has ended.
func dropRole(t *testing.T, server *pgserver.Server, role string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), timeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, server.DSN("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Exec(ctx, "DROP ROLE IF EXISTS "+role); err != nil {
		t.Error(err)
	}
	if err := conn.Close(ctx); err != nil {
		t.Error(err)
	}
}

// loginLog is the server's log after a marker.
type loginLog struct {
	*world
	marker string
}

func (w *world) watchLogins() loginLog {
	log := loginLog{w, rand.Text()}
	w.exec(`DO $$ BEGIN RAISE LOG '` + log.marker + `'; END $$`)
	return log
}

var authorized = regexp.MustCompile(`connection authorized: user=(\S+).* application_name=(outbox-relay|outbox-pruner)\S*( SSL enabled)?`)

// logins returns the distinct ways in which the relay and the pruner have logged in to the world's database.
func (l loginLog) logins() map[step][]string {
	const enoughLines = 100_000
	_, text, marked := strings.Cut(l.db.Server.LogTail(enoughLines), l.marker)
	if !marked {
		l.t.Fatal("the server's log lacks the marker")
	}
	steps := map[string]step{"outbox-relay": relaying, "outbox-pruner": pruning}
	found := map[step][]string{}
	for line := range strings.Lines(text) {
		if !strings.Contains(line, "@"+l.db.Name+" ") {
			continue
		}
		if match := authorized.FindStringSubmatch(line); match != nil {
			at, login := steps[match[2]], strings.Replace(match[1], l.db.Name+"_", "$", 1)+match[3]
			found[at] = slices.Compact(slices.Sorted(slices.Values(append(found[at], login))))
		}
	}
	return found
}
