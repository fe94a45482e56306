package outboxrelay_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	outboxrelay "github.com/outbox-relay/outbox-relay"
)

// offline returns a configuration for a relay that is never run.
func offline(options map[string]string) outboxrelay.Config {
	return outboxrelay.Config{DatabaseURL: "postgres://relay:hunter2@db.invalid/shop", Brokers: []string{"kafka.invalid:9092"}, Options: options}
}

func configFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "outbox.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestNewRejectsOptions(t *testing.T) {
	t.Parallel()
	const unavailable = ": not available in an embedded relay"
	tests := []struct{ name, value, want string }{
		{"slot.nmae", "x", "unknown option slot.nmae; did you mean slot.name?"},
		{"database.port", "70000", "database.port: "},
		{"route.topic.replacement", "${nogroup}", "route.topic.replacement"},
		{"-slot.name", "x", "without a dash"},
		{"database.password=hunter2", "", "invalid option name"},
		{"database.password hunter2", "", `invalid option name "database.password"`},
		{" slot.name", "x", `invalid option name " slot.name"`},
		{"", "x", "invalid option name"},
		{"database.url", "postgres://u:hunter2@other.invalid/", "set both"},
		{"bootstrap.servers", "other.invalid:9092", "set both"},
		{"config", "-", "standard input"},
		{"config", configFile(t, "resend=true\n"), "- resend" + unavailable},
		{"web.listen-address", ":0", "Relay.Handler"},
		{"web.pprof", "true", "- web.pprof" + unavailable},
		{"log.level", "debug", "Config.Logger"},
		{"check", "true", "- check" + unavailable},
		{"verify", "true", "- verify" + unavailable},
		{"resend.confirm", "true", "- resend.confirm" + unavailable},
		{"config.print", "true", "- config.print" + unavailable},
		{"print-ddl", "plain", "- print-ddl" + unavailable},
		{"healthcheck", "true", "- healthcheck" + unavailable},
		{"setup.url", "postgres://admin:hunter2@db.invalid/", "call outboxrelay.Setup"},
		{"dry-run", "true", "- dry-run" + unavailable},
		{"pruner.web.listen-address", ":0", "- pruner.web.listen-address" + unavailable},
		{"retension", "1h", "did you mean retention?"},
		{"pruner.transactional.id", "x", "unknown option pruner.transactional.id"},
		{"version", "true", "- version" + unavailable},
	}
	for _, test := range tests {
		config := offline(map[string]string{test.name: test.value})
		relay, relayErr := outboxrelay.New(config)
		pruner, prunerErr := outboxrelay.NewPruner(config)
		if relay != nil || pruner != nil {
			t.Errorf("%s: got a relay or a pruner", test.name)
		}
		for _, err := range []error{relayErr, prunerErr, outboxrelay.Setup(t.Context(), config, "")} {
			requireClass(t, err, outboxrelay.ErrConfig)
			if !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "hunter2") || binaryWording.MatchString(err.Error()) {
				t.Errorf("%s: got %v, want %q without a password or a flag", test.name, err, test.want)
			}
		}
	}
}

var binaryWording = regexp.MustCompile(`\s-[a-z]|OUTBOX_(RELAY|PRUNER)_`)

func TestNewPrunerValidatesItsOptions(t *testing.T) {
	t.Parallel()
	_, err := outboxrelay.NewPruner(offline(map[string]string{"retention": "soon", "pruner.interval": "1ms", "database.port": "x"}))
	requireClass(t, err, outboxrelay.ErrConfig)
	for _, want := range []string{"3 configuration errors", `retention: "soon" is not a duration`, `interval: "1ms" is less than 1s`} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	_, err = outboxrelay.NewPruner(offline(map[string]string{"config": configFile(t, "dry-run=true\n")}))
	requireClass(t, err, outboxrelay.ErrConfig)
}

func TestNewAcceptsTheBinarysFile(t *testing.T) {
	t.Parallel()
	file := configFile(t, "bootstrap.servers=kafka.invalid:9092\nslot.name=from_file\nweb.listen-address=:9290\nweb.pprof=true\nlog.level=debug\n")
	relay, err := outboxrelay.New(outboxrelay.Config{Options: map[string]string{"config": file}})
	if err != nil {
		t.Fatal(err)
	}
	if page := get(relay.Handler(), "/").Body.String(); !strings.Contains(page, "from_file") || strings.Contains(page, `href="debug/pprof`) {
		t.Errorf("the page lacks the slot, or links to profiles:\n%s", page)
	}
}

func TestNewReadsNoVariable(t *testing.T) {
	t.Setenv("OUTBOX_RELAY_BOOTSTRAP_SERVERS", "kafka.invalid:9092")
	t.Setenv("OUTBOX_RELAY_MISSPELLED", "x")
	_, err := outboxrelay.New(outboxrelay.Config{})
	if err == nil || !strings.Contains(err.Error(), "- bootstrap.servers is required") || strings.Contains(err.Error(), "OUTBOX_RELAY") {
		t.Errorf("got %v", err)
	}
}
