package upgrade_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

const (
	relayUnit      = "outbox-relay.service"
	prunerUnit     = "outbox-pruner.service"
	prunerOnceUnit = "outbox-pruner-once.service"
	configDir      = "/etc/outbox-relay/"
	localUnitDir   = "/etc/systemd/system/"
)

// host is a machine with systemd, as far as a service's command line, variables and credentials go.
type host struct {
	filesystem
	*loginRecorder
	rootOnly map[string]string // by path; only systemd can read them
}

// newHost writes configuration files, in which SERVER is the address of the database.
func newHost(t *testing.T, configs map[string]string, passwords ...string) host {
	t.Helper()
	h := host{filesystem: filesystem(t.TempDir()), loginRecorder: newLoginRecorder(t), rootOnly: map[string]string{}}
	for name, text := range configs {
		h.write(t, configDir+name, h.rebase(strings.ReplaceAll(text, "SERVER", h.address)))
	}
	for _, name := range passwords {
		h.rootOnly[configDir+filepath.Base(name)] = name
	}
	return h
}

// settings returns the values of each key in a unit and its drop-ins. An empty value resets its key.
func (h host) settings(t *testing.T, source, unit string) map[string][]string {
	t.Helper()
	local := filepath.Join(string(h.filesystem), localUnitDir, unit)
	dropIns, err := filepath.Glob(local + ".d/*.conf")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(local); err != nil {
		local = filepath.Join(source, "deploy/systemd", unit)
	}
	specifiers := strings.NewReplacer("%n", unit, "%d", "/run/credentials/"+unit, `\n`, "\n")
	settings := map[string][]string{}
	for _, file := range append([]string{local}, dropIns...) {
		for line := range strings.Lines(readFile(t, file)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			if settings[key] = append(settings[key], specifiers.Replace(value)); value == "" {
				delete(settings, key)
			}
		}
	}
	return settings
}

// service loads the credentials of a source tree's unit, and returns what systemd would execute.
func (h host) service(t *testing.T, source, unit string, version programs) procs.Config {
	t.Helper()
	settings, dir := h.settings(t, source, unit), "/run/credentials/"+unit
	credentials := map[string]string{}
	for _, setting := range settings["SetCredential"] {
		name, content, _ := strings.Cut(setting, ":")
		credentials[name] = content
	}
	for _, setting := range settings["LoadCredential"] {
		name, path, _ := strings.Cut(setting, ":")
		if content, exists := h.rootOnly[path]; exists {
			credentials[name] = content
		} else if credentials[name] == "" {
			t.Fatalf("%s does not start without %s", unit, path)
		}
	}
	for name, content := range credentials {
		h.write(t, filepath.Join(dir, name), content)
	}
	return h.command(version, strings.Fields(settings["ExecStart"][0]), append(settings["Environment"], "CREDENTIALS_DIRECTORY="+dir))
}

const (
	relayLogin  = "relay:database-password/shop"
	prunerLogin = "pruner:pruner-password/shop"
	relayConf   = "database.url=postgres://relay@SERVER/shop?sslmode=disable\nbootstrap.servers=SERVER\n"
	sharedConf  = relayConf + "database.password.file=" + configDir + "database-password\n"
)

// Each layout works with the previous release's units and programs, and must give the same logins with the current ones.
func TestUnitsKeepTheirLogins(t *testing.T) {
	t.Parallel()
	for name, layout := range map[string]struct {
		configs map[string]string
		dropIn  string // of the pruner's units
		pruner  string
	}{
		"one role":                  {configs: map[string]string{"outbox.conf": sharedConf}, pruner: relayLogin},
		"no password in the config": {configs: map[string]string{"outbox.conf": relayConf}, pruner: relayLogin},
		"a drop-in for the pruner's role": {
			configs: map[string]string{"outbox.conf": sharedConf + "pruner.database.user=pruner\npruner.database.password.file=/etc/outbox-own\n"},
			dropIn:  "LoadCredential=\nLoadCredential=database-password:" + configDir + "pruner-password\n",
			pruner:  prunerLogin,
		},
		"the manual's pruner role and Kafka password": {
			configs: map[string]string{"outbox.conf": sharedConf +
				"pruner.database.user=pruner\npruner.database.password.file=" + configDir + "pruner-password\n" +
				"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=relay\nsasl.password.file=" + configDir + "kafka-password\n"},
			pruner: prunerLogin,
		},
		"a password in the pruner's URL": {
			configs: map[string]string{"outbox.conf": sharedConf + "pruner.database.url=postgres://pruner:inline@SERVER/shop?sslmode=disable\n"},
			pruner:  "pruner:inline/shop",
		},
	} {
		passwords := []string{"database-password"}
		if layout.pruner == prunerLogin {
			passwords = append(passwords, "pruner-password", "kafka-password")
		}
		forPreviousAndCurrent(t, name, func(t *testing.T, source string, version programs) {
			for unit, want := range map[string]string{relayUnit: relayLogin, prunerUnit: layout.pruner, prunerOnceUnit: layout.pruner} {
				h := newHost(t, layout.configs, passwords...)
				if unit != relayUnit {
					h.write(t, localUnitDir+unit+".d/override.conf", layout.dropIn)
				}
				h.requireLogin(t, h.service(t, source, unit, version), want)
			}
		})
	}
}

// Only root can read the file, so the relay gets the password from the unit's credential.
func TestUnitKeepsTheKafkaPassword(t *testing.T) {
	t.Parallel()
	forPreviousAndCurrent(t, "kafka-password", func(t *testing.T, source string, version programs) {
		bootstrap, _ := kafkatest.NewFake(t, 1, nil, kfake.EnableSASL(), kfake.Superuser("PLAIN", "relay", "kafka-password"))
		h := newHost(t, map[string]string{"outbox.conf": strings.Replace(sharedConf, "servers=SERVER", "servers="+bootstrap, 1) +
			"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=relay\nsasl.password.file=" + configDir + "kafka-password\n",
		}, "database-password", "kafka-password")
		relay := h.service(t, source, relayUnit, version)
		out := rawOutput(t, relay.Path, relay.Env, append(relay.Args, "-check", "-check.format=json")...)
		type finding struct{ Check, Level string }
		var report struct{ Checks []finding }
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&report); err != nil || !slices.Contains(report.Checks, finding{"kafka.brokers", "ok"}) {
			t.Errorf("the relay does not authenticate to Kafka (%v):\n%s", err, out)
		}
	})
}

func TestReleasedUnits(t *testing.T) {
	t.Parallel()
	// What decides when a unit runs and restarts. The tests above cover its command line and credentials.
	behavior := []string{"Type", "Restart", "RestartPreventExitStatus", "WantedBy", "OnCalendar"}
	entries := func(source string) (entries []string) {
		files, err := filepath.Glob(filepath.Join(source, "deploy/systemd/*.[st]*"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			unit := filepath.Base(file)
			settings := newHost(t, nil).settings(t, source, unit)
			for _, key := range behavior {
				for _, value := range settings[key] {
					entries = append(entries, unit+" "+key+"="+value)
				}
			}
		}
		return entries
	}
	for _, entry := range missing(entries(release.Source(t, release.Previous)), entries(currentSource)) {
		t.Errorf("the previous release had %s", entry)
	}
}
