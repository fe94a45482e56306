package security_test

import (
	"encoding/base64"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	keyLine    = "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg7Zx/K2mQ9vT4LbXe"
	pemKey     = "-----BEGIN PRIVATE KEY-----\n" + keyLine + "\n-----END PRIVATE KEY-----\n"
	pathAdvice = "a path is expected"
)

// outputWithoutServers runs a program whose servers are at a closed port on loopback.
func outputWithoutServers(t *testing.T, pkg string, env []string, args ...string) string {
	t.Helper()
	common := []string{"-table.include.list=public.outbox", "-web.listen-address=127.0.0.1:0"}
	if pkg == procs.RelayPackage {
		common = append(common, "-bootstrap.servers=127.0.0.1:1")
	}
	program := proctest.Build(t, pkg)
	cmd := exec.CommandContext(wait.Context(t, within), program, slices.Concat(common, args)...)
	cmd.Env = append([]string{"PGHOST=127.0.0.1", "PGPORT=1"}, env...)
	out, err := cmd.CombinedOutput()
	if len(out) == 0 {
		t.Fatalf("no output: %v", err)
	}
	return string(out)
}

func TestContentInPlaceOfAPathIsNotPrinted(t *testing.T) {
	t.Parallel()
	fileOption := regexp.MustCompile(`(?m)^  (-\S+) file$`)
	encoded := base64.StdEncoding.EncodeToString([]byte(pemKey))
	contents := []string{pemKey, strings.ReplaceAll(pemKey, "\n", `\n`), keyLine, encoded, "eyJhbGciOiJub25lIn0.eyJzdWIiOiJ4In0.hunter2", "postgres://admin:hunter2@127.0.0.1:1/shop"}
	for _, pkg := range []string{procs.RelayPackage, "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner"} {
		found := fileOption.FindAllStringSubmatch(outputWithoutServers(t, pkg, nil, "-help=all"), -1)
		if len(found) < 5 {
			t.Fatalf("the help of %s has only these options for files: %q", pkg, found)
		}
		for _, content := range contents {
			args := []string{"-config.print"}
			for _, option := range found {
				args = append(args, strings.Replace(option[1], "{key,value}", "value", 1)+"="+content)
			}
			hides(t, "-config.print", outputWithoutServers(t, pkg, nil, args...), keyLine, encoded, "hunter2")
		}
	}
}

func TestContentInPlaceOfAPathIsExplained(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ env, args []string }{
		"client key":        {args: []string{"-database.sslkey", pemKey}},
		"CA certificates":   {args: []string{"-database.sslrootcert", pemKey}},
		"connection string": {args: []string{"-database.url", "postgres://127.0.0.1:1/shop?sslkey=" + url.PathEscape(pemKey)}},
		"libpq's variable":  {env: []string{"PGSSLKEY=" + pemKey}},
		"password":          {args: []string{"-database.password.file", "password=hunter2"}},
		"key store":         {args: []string{"-security.protocol", "SSL", "-ssl.keystore.location", keyLine}},
		"web configuration": {args: []string{"-web.config.file", "basic_auth_users:\n  admin: hunter2"}},
		"configuration":     {args: []string{"-config", `{"name": "outbox", "database.password": "hunter2"}`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var all string
			for _, mode := range []string{"-config.print", "-config.print=file", "-errors.retry.timeout=1"} {
				all += outputWithoutServers(t, procs.RelayPackage, test.env, append(test.args, mode)...)
			}
			hides(t, "the output", all, keyLine[:40], "hunter2")
			if !strings.Contains(all, pathAdvice) {
				t.Errorf("the output does not ask for a path:\n%s", all)
			}
		})
	}
}

func TestShortContentInPlaceOfAPathIsNotPrinted(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]string{
		"Ed25519 key":        "-database.url=host=127.0.0.1 sslkey=MC4CAQAwBQYDK2VwBCIEIHPS4UHBKq1r/hunter2ih9IcxgrFuhbuGn0nqNqWGRG",
		"line of .pgpass":    "-database.url=postgres://127.0.0.1:1/shop?passfile=*:5432:shop:relay:hunter2",
		"generated password": "-database.password.file=Qhunter2/9AZx7Kp",
		"one line of YAML":   "-web.config.file=basic_auth_users: {admin: hunter2}",
	} {
		hides(t, name, outputWithoutServers(t, procs.RelayPackage, nil, "-config.print", option), "hunter2")
	}
}

// A configuration is often converted before the secret's file exists, or outside the systemd unit that provides it.
func TestNameOfAMissingSecretFileIsPrintedAsGiven(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"db-password", "postgres-prod", "db@prod", "shop+2", "$(PW_FILE)", "3f2b8c1e-7d4a-4e6b-9a05-c81d2e7f6b34"} {
		for _, mode := range []string{"-config.print", "-config.print=file"} {
			out := outputWithoutServers(t, procs.RelayPackage, nil, mode, "-database.password.file", name)
			if !strings.Contains(out, name) || strings.Contains(out, pathAdvice) {
				t.Errorf("%s does not print %s as a path:\n%s", mode, name, out)
			}
		}
	}
}

func TestErrorForASecretFileHasTheReasonButNotTheValue(t *testing.T) {
	t.Parallel()
	const missing = "no such file or directory"
	for value, reason := range map[string]string{
		"db-password":             missing,
		"Tr0ub4dor&3":             missing,
		"S3cret.pass":             missing,
		"/hunter2":                missing,
		keyLine:                   missing,
		strings.Repeat("pw", 200): "file name too long",
		t.TempDir():               "is a directory",
	} {
		out := outputWithoutServers(t, procs.RelayPackage, nil, "-errors.retry.timeout=1", "-database.password.file", value)
		hides(t, "the error", out, value)
		if !strings.Contains(out, "database.password.file") || !strings.Contains(out, reason) {
			t.Errorf("the error lacks the option or %q:\n%s", reason, out)
		}
	}
}

func TestRelayRunsWithContentInAPathThatItCanDoWithout(t *testing.T) {
	t.Parallel()
	relay := proctest.Launch(t, procs.Config{
		Env: []string{"PGHOST=127.0.0.1", "PGPORT=1", "OTEL_EXPORTER_OTLP_CLIENT_KEY=" + pemKey, "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE=" + pemKey},
		Args: []string{
			"-bootstrap.servers=127.0.0.1:1", "-otel.exporter.otlp.endpoint=https://127.0.0.1:1",
			"-database.sslmode=disable", "-database.sslkey", pemKey,
		},
	}).Listening(t)
	for _, name := range []string{"database.sslkey", "OTEL_EXPORTER_OTLP_CLIENT_KEY"} {
		if _, err := relay.WaitLog(wait.Context(t, within), 0, procs.Contains(name+": "+pathAdvice)); err != nil {
			t.Fatal(err)
		}
	}
	hides(t, "the log and the status", relay.Get(t, "/status")+relay.Stderr(), keyLine)
}

func TestPathsAreStillPrinted(t *testing.T) {
	t.Parallel()
	odd := filepath.Join(t.TempDir(), "-----BEGIN PRIVATE KEY")
	if err := os.WriteFile(odd, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{odd, "/run/secrets/kubernetes/serviceaccount/postgres15/password", "secrets/db", "./db", "password.txt", `C:\secrets\db`} {
		out := outputWithoutServers(t, procs.RelayPackage, nil, "-config.print", "-database.password.file", path)
		if !strings.Contains(out, path) || strings.Contains(out, pathAdvice) {
			t.Errorf("%s is not printed as a path:\n%s", path, out)
		}
	}
}
