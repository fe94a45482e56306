package prunerconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/test/harness/certs"
)

func writeFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func writeKeyPair(t *testing.T) (certificate, key string) {
	t.Helper()
	authority, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	issued, err := authority.Issue(certs.Subject{Name: "relay"})
	if err != nil {
		t.Fatal(err)
	}
	return writeFile(t, string(issued.Certificate)), writeFile(t, string(issued.Key))
}

// withOwnURL parses the relay's lines together with a URL for the pruner, in each way of giving that URL.
func withOwnURL(t *testing.T, relay, url string) map[string]*Settings {
	t.Helper()
	relay = "bootstrap.servers=kafka:9092\n" + relay + "\n"
	file := func(text string) string { return "-config=" + writeFile(t, text) }
	parsed := map[string]*Settings{}
	for way, given := range map[string]struct{ args, env []string }{
		"prefix":           {args: []string{file(relay + "pruner.database.url=" + url)}},
		"variable in file": {args: []string{file(relay + "OUTBOX_PRUNER_DATABASE_URL=" + url)}},
		"later file":       {args: []string{file(relay), file("database.url=" + url)}},
		"earlier file":     {args: []string{file("pruner.database.url=" + url), file(relay)}},
		"flag":             {args: []string{file(relay), "-database.url=" + url}},
		"variable":         {args: []string{file(relay)}, env: []string{"OUTBOX_PRUNER_DATABASE_URL=" + url}},
	} {
		if way == "earlier file" && strings.Contains(relay, "\ndatabase.url=") { // a later file's URL takes precedence
			continue
		}
		set, s := Declare("")
		if err := set.Parse(given.args, given.env); err != nil {
			t.Fatalf("%s: %v", way, err)
		}
		parsed[way] = s
	}
	return parsed
}

func TestOwnURLReplacesTheRelaysConnection(t *testing.T) {
	t.Parallel()
	const own = "postgres://cleaner@pooler/alias?sslmode=disable"
	const relay = "database.hostname=db\ndatabase.port=6000\ndatabase.dbname=shop\ndatabase.user=relay\n" +
		"database.password=secret\ndatabase.sslmode=verify-full\ndatabase.sslcert=/missing\ndatabase.sslkey=/missing\ndatabase.auth=aws-iam\n"
	for way, s := range withOwnURL(t, relay, own) {
		if got := s.Database.Name(); got != "cleaner@pooler:5432/alias" || s.Database.Password != nil || s.Database.Auth != "password" {
			t.Errorf("%s: connects to %s with %+v", way, got, s.Database)
		}
	}

	// A file without an address completes a URL that both programs get from elsewhere.
	set, s := Declare("")
	err := set.Parse([]string{"-config=" + writeFile(t, "bootstrap.servers=kafka:9092\ndatabase.password=secret"), "-database.url=" + own}, nil)
	if err != nil || s.Database.Password == nil {
		t.Errorf("the file's password does not apply: %v", err)
	}
}

// tlsOf describes the weakest connection that the pruner would accept.
func tlsOf(t *testing.T, s *Settings) string {
	t.Helper()
	config, err := s.Database.Connect()
	switch {
	case err != nil:
		t.Fatal(err)
	case config.TLSConfig == nil:
		return "disable"
	case len(config.Fallbacks) > 0:
		return "prefer"
	case !config.TLSConfig.InsecureSkipVerify:
		return "verify-full"
	case config.TLSConfig.VerifyPeerCertificate != nil:
		return "verify-ca"
	}
	return "require"
}

func TestOwnURLKeepsTheSharedTLS(t *testing.T) {
	t.Parallel()
	certificate, _ := writeKeyPair(t)
	root := "\ndatabase.sslrootcert=" + certificate
	const own = "postgres://cleaner@pooler/shop"
	for _, test := range []struct {
		lines    string
		url      string
		wantMode string
		wantRoot string
	}{
		{"database.sslmode=verify-full" + root, own, "verify-full", certificate},
		{"database.sslmode=require", "host=pooler user=cleaner", "require", ""},
		{"database.sslmode=require" + root, "jdbc:postgresql://pooler/shop?user=cleaner", "verify-ca", certificate},
		{"database.sslrootcert=system", own, "verify-full", "system"},
		{"database.sslmode=verify-full" + root, own + "?sslmode=verify-ca", "verify-ca", certificate},
		{"database.sslmode=verify-full\ndatabase.sslrootcert=/missing", own + "?sslrootcert=" + certificate, "verify-full", ""},
		{"database.sslmode=verify-full\npruner.database.sslrootcert=" + root, own, "verify-full", ""},
		{"database.sslmode=verify-full\npruner.database.sslmode=require", own, "require", ""},
		{"database.sslmode=verify-full\ndatabase.sslrootcert=system", own + "?sslmode=disable", "disable", ""},
		{"database.sslmode=disable\ndatabase.sslrootcert=/missing", own, "prefer", ""},
	} {
		for way, s := range withOwnURL(t, "database.url=postgres://relay@db/shop\n"+test.lines, test.url) {
			if mode := tlsOf(t, s); mode != test.wantMode || s.Database.SSLRootCert != test.wantRoot {
				t.Errorf("%s, %s beside %q: sslmode %s with the CA option %q", way, test.url, test.lines, mode, s.Database.SSLRootCert)
			}
		}
	}
}

func TestOwnURLKeepsTheTLSOfTheLastSharedFile(t *testing.T) {
	t.Parallel()
	s := mustParseFiles(t, relayLines+"database.sslmode=require", "database.sslmode=verify-full\npruner.database.url=postgres://cleaner@pooler/shop")
	if mode := tlsOf(t, s); mode != "verify-full" {
		t.Errorf("sslmode is %s", mode)
	}
	// Otherwise the command that -config.print writes would connect without TLS.
	if got := s.set.Text("database.sslmode"); got != "verify-full" || s.set.Source("database.sslmode").Kind != options.File {
		t.Errorf("the effective configuration has the sslmode %q", got)
	}
}

func TestSharedTLSDoesNotWeakenTheEnvironments(t *testing.T) {
	t.Setenv("PGSSLMODE", "verify-full")
	for way, s := range withOwnURL(t, "database.hostname=db\ndatabase.sslmode=require", "postgres://cleaner@pooler/shop") {
		if mode := tlsOf(t, s); mode != "verify-full" {
			t.Errorf("%s: sslmode is %s", way, mode)
		}
	}
}

func TestOwnURLKeepsTheCredentialsOfTheSameRole(t *testing.T) {
	t.Parallel()
	certificate, key := writeKeyPair(t)
	const relayURL, same, other = "database.url=postgres://relay@db/shop\n", "postgres://relay@pooler/shop", "postgres://cleaner@pooler/shop"
	passwordFile := "database.password.file=" + writeFile(t, "shared")
	keyPair := "database.sslcert=" + certificate + "\ndatabase.sslkey=" + key
	for _, test := range []struct{ lines, url, want string }{
		{relayURL + passwordFile, same, "relay:shared"},
		{"database.hostname=db\ndatabase.user=relay\ndatabase.password=shared", same, "relay:shared"},
		{"database.url=postgres://relay:shared@db/shop", same, "relay:shared"},
		{"database.url=postgres://relay@db/shop?passfile=" + writeFile(t, "db:*:*:*:only for db"), same, "relay:"},
		{relayURL + keyPair, same, "relay: certificate"},
		{relayURL + "database.auth=aws-iam", same, "relay: aws-iam"},
		{relayURL + passwordFile + "\n" + keyPair, other, "cleaner:"},
		{relayURL + "database.user=cleaner\n" + passwordFile, same, "relay:"},
		{relayURL + passwordFile + "\npruner.database.password=own", same, "relay:own"},
		{relayURL + passwordFile + "\npruner.database.password.file=", same, "relay:"},
		{relayURL + passwordFile + "\ndatabase.auth=aws-iam", "postgres://relay:own@pooler/shop", "relay:own"},
		{relayURL + "database.password.file=/missing\ndatabase.sslcert=/missing\ndatabase.sslkey=/missing", same, "relay:"},
	} {
		for way, s := range withOwnURL(t, test.lines, test.url) {
			config, err := s.Database.Connect()
			if err != nil {
				t.Fatal(err)
			}
			got := config.User + ":" + config.Password
			if len(config.TLSConfig.Certificates) > 0 {
				got += " certificate"
			}
			if config.AfterNetConnect != nil {
				got += " aws-iam"
			}
			if got != test.want {
				t.Errorf("%s, %s beside %q: logs in as %q, want %q", way, test.url, test.lines, got, test.want)
			}
		}
	}
}

// A URL with the prefix has always left the role to libpq's default, which peer authentication relies on too.
func TestURLWithoutARoleKeepsTheSharedOne(t *testing.T) {
	t.Setenv("PGUSER", "")
	const relay = "database.hostname=db\ndatabase.user=relay\ndatabase.password=shared"
	for way, s := range withOwnURL(t, relay, "postgres://pooler/shop") {
		want := way == "flag" || way == "variable" || way == "later file"
		if got := s.Database.Role() == "relay" && s.Database.Password != nil; got != want {
			t.Errorf("%s: logs in as %s", way, s.Database.Name())
		}
	}
	for way, s := range withOwnURL(t, relay, "host="+t.TempDir()+" dbname=shop") {
		if s.Database.Role() == "relay" {
			t.Errorf("%s: logs in as the relay on a Unix socket", way)
		}
	}
}

func TestOwnURLKeepsTheTLSOfTheRelaysURL(t *testing.T) {
	t.Parallel()
	certificate, _ := writeKeyPair(t)
	const own = "postgres://cleaner@pooler/shop"
	for _, test := range []struct{ query, url, wantMode, wantRoot string }{
		{"sslmode=verify-full&sslrootcert=" + certificate, own, "verify-full", certificate},
		{"sslmode=require", own, "require", ""},
		{"sslmode=verify-full&sslrootcert=/missing", own + "?sslmode=require", "require", ""},
		{"sslmode=disable", own, "prefer", ""},
	} {
		for way, s := range withOwnURL(t, "database.url=postgres://relay@db/shop?"+test.query, test.url) {
			if mode := tlsOf(t, s); mode != test.wantMode || s.set.Text("database.sslrootcert") != test.wantRoot {
				t.Errorf("%s, %s beside %s: sslmode %s with the CA option %q", way, test.url, test.query, mode, s.set.Text("database.sslrootcert"))
			}
			// Otherwise the command that -config.print writes would connect without TLS.
			if printed := s.set.Text("database.sslmode"); printed != s.Database.SSLMode {
				t.Errorf("%s, %s beside %s: the effective configuration has the sslmode %q", way, test.url, test.query, printed)
			}
		}
	}
}
