package main

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// Every option that the importer can set exists.
func TestImportedOptionsExist(t *testing.T) {
	t.Parallel()
	set, _ := settings.Declare("test")
	known := map[string]bool{}
	for _, setting := range set.Effective() {
		known[setting.Name] = true
	}
	for _, o := range debezium.Options() {
		name := cmp.Or(o.Flag, o.Name)
		if o.Scope == debezium.Converter {
			name = "value.converter." + strings.Replace(name, "key.subject", "value.subject", 1)
		}
		if o.Status == debezium.Honored && o.NewName == "" && name != "-" && !strings.HasSuffix(name, ".-") && !known[name] {
			t.Errorf("the importer sets %s, which is no option", name)
		}
	}
}

const connectorJSON = `{"name": "outbox", "config": {
	"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "topic.prefix": "shop",
	"database.hostname": "db", "database.user": "u", "database.password": "geheim", "database.dbname": "shop",
	"slot.name": "theirs", "publication.name": "p", "publication.autocreate.mode": "filtered", "table.include.list": "public.outbox", "snapshot.mode": "never",
	"key.converter": "org.apache.kafka.connect.storage.StringConverter", "value.converter": "org.apache.kafka.connect.storage.StringConverter",
	"transforms": "outbox", "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter"}}`

func writeConfig(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "connector.json")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestConfigPrint(t *testing.T) {
	t.Parallel()
	code, stdout, stderr := execute(t, nil, "-config", writeConfig(t, connectorJSON), "-bootstrap.servers", "kafka:9092", "-config.print")
	for _, want := range []string{"-slot.name=theirs", "-snapshot.mode=no_data", "-extended.headers.enabled=true", "***"} {
		if !strings.Contains(stdout, want) {
			t.Errorf("%s is not in\n%s", want, stdout)
		}
	}
	if code != daemon.OK || strings.Contains(stdout+stderr, "geheim") {
		t.Errorf("exit %d, stderr %s, or the password shows", code, stderr)
	}
}

// A misspelled key stops nothing, as in Debezium, but is named.
func TestUnknownKeysAreTold(t *testing.T) {
	t.Parallel()
	misspelled := strings.Replace(connectorJSON, `"slot.name"`, `"slot.nmae": "x", "slot.name"`, 1)
	args := []string{"-config", writeConfig(t, misspelled), "-bootstrap.servers", "kafka:9092", "-config.print"}
	code, stdout, stderr := execute(t, nil, args...)
	if code != daemon.OK || !strings.Contains(stdout, "# ignored, as by Debezium: "+args[1]+":4 slot.nmae") {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
}

func TestConvertersAreNotGuessed(t *testing.T) {
	t.Parallel()
	without := strings.ReplaceAll(connectorJSON, `"key.converter": "org.apache.kafka.connect.storage.StringConverter", "value.converter": "org.apache.kafka.connect.storage.StringConverter",`, "")
	args := []string{"-config", writeConfig(t, without), "-bootstrap.servers", "kafka:9092", "-config.print"}
	code, stdout, _ := execute(t, nil, args...)
	if code != daemon.Config || !strings.Contains(stdout, "add -key.converter=json -value.converter=json") {
		t.Errorf("exit %d: %s", code, stdout)
	}
	if code, _, stderr := execute(t, nil, append(args, "-key.converter", "string", "-value.converter", "string")...); code != daemon.OK {
		t.Errorf("with both given: exit %d: %s", code, stderr)
	}
}

// What the import has refused is not asked for by the options' own rules as well.
func TestOneFaultIsToldOnce(t *testing.T) {
	t.Parallel()
	with := func(old, fresh string) string { return strings.Replace(connectorJSON, old, fresh, 1) }
	tests := map[string]string{
		"no topic.prefix":            with(`"topic.prefix": "shop",`, ``),
		"a topic.prefix from nobody": with(`"topic.prefix": "shop",`, `"topic.prefix": "${env:NOBODY}",`),
		"a replacement from nobody":  with(`"transforms": "outbox",`, `"transforms": "outbox", "transforms.outbox.route.topic.regex": "(.*)", "transforms.outbox.route.topic.replacement": "${env:NOBODY}.$1",`),
		"no topic for dead letters":  with(`"transforms": "outbox",`, `"transforms": "outbox", "errors.tolerance": "all",`),
		"a word that there is not":   with(`"transforms": "outbox",`, `"transforms": "outbox", "transforms.outbox.table.op.invalid.behavior": "foo",`),
	}
	for name, content := range tests {
		code, _, stderr := execute(t, nil, "-config", writeConfig(t, content), "-bootstrap.servers", "kafka:9092")
		if code != daemon.Config || strings.Count(stderr, "\n  - ") != 1 {
			t.Errorf("%s: exit %d: %s", name, code, stderr)
		}
	}
}

func TestExactlyOnceWorkerIsReported(t *testing.T) {
	t.Parallel()
	_, output := printFiles(t, connectorJSON, "group.id=connect\nexactly.once.source.support=enabled\n")
	if !strings.Contains(output, "# warning: ") || !strings.Contains(output, "set -transactional.id") {
		t.Errorf("no warning in\n%s", output)
	}
}
