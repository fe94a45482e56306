package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/internal/command"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// settingsOf is every option's value after parsing, but for those that only ask
// for the output.
func settingsOf(t *testing.T, args, env []string) map[string]string {
	t.Helper()
	set, _ := settings.Declare("test")
	if err := set.Parse(args, env); err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for _, s := range set.Effective() {
		if !command.ForPrinting[s.Name] {
			values[s.Name] = s.Value
		}
	}
	return values
}

// runInShell gives a command line to a shell and returns the arguments and the
// program's environment that come of it.
func runInShell(t *testing.T, script string) (args, env []string) {
	t.Helper()
	dir := t.TempDir()
	const relay = "#!/bin/sh\nfor a; do printf 'A%s\\0' \"$a\"; done\nenv -0 | sed -z 's/^/E/'\n"
	if err := os.WriteFile(filepath.Join(dir, program), []byte(relay), 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-eu", "-c", script)
	cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v in\n%s", err, script)
	}
	for word := range strings.SplitSeq(strings.TrimSuffix(string(out), "\x00"), "\x00") {
		if word[0] == 'A' {
			args = append(args, word[1:])
		} else {
			env = append(env, word[1:])
		}
	}
	return args, env
}

// What is printed is a command line that comes to the same.
func TestConfigPrintRoundTrip(t *testing.T) {
	t.Parallel()
	own := writeConfig(t, "linger.ms = 7\ntable.field.event.type = it's \"$HOME\" `x` \\\\\n")
	tests := []struct {
		name      string
		args, env []string
	}{
		{"flags", []string{"-bootstrap.servers=kafka:9092", "-table.fields.additional.placement", "type:header: -t ,\nx:header", "-topic.prefix=", "-slot.create"}, nil},
		{"environment", []string{"-bootstrap.servers=kafka:9092"}, []string{"OUTBOX_RELAY_SLOT_NAME=s", "OUTBOX_RELAY_ROUTE_TOPIC_REPLACEMENT=ä ${routedByValue} $1"}},
		{"a file", []string{"-bootstrap.servers=kafka:9092", "-config", own}, nil},
		{"secrets", []string{"-bootstrap.servers=kafka:9092", "-database.url=postgres://u@h/db", "-security.protocol=SASL_SSL", "-sasl.mechanism=PLAIN", "-sasl.username=u", "-sasl.password=geheim"}, []string{"OUTBOX_RELAY_DATABASE_PASSWORD=geheim"}},
		{"Debezium", []string{"-bootstrap.servers=kafka:9092", "-config", writeConfig(t, connectorJSON), "-config", own}, nil},
		{"Debezium, overruled", []string{"-bootstrap.servers=kafka:9092", "-config", writeConfig(t, connectorJSON), "-slot.name", "mine"}, []string{"OUTBOX_RELAY_TABLE_INCLUDE_LIST=a.b"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			code, stdout, stderr := execute(t, tt.env, append(tt.args, "-config.print")...)
			if code != daemon.OK || stderr != "" || strings.Contains(stdout, "geheim") {
				t.Fatalf("exit %d: %s, or a secret in\n%s", code, stderr, stdout)
			}
			args, env := runInShell(t, stdout)
			if diff := cmp.Diff(settingsOf(t, tt.args, tt.env), settingsOf(t, args, env)); diff != "" {
				t.Errorf("what %s says (-), what it printed says (+):\n%s\n%s", tt.name, diff, stdout)
			}
		})
	}
}

// Every public configuration that can be taken over can be printed, and the print
// comes to the same.
func TestConfigPrintOfPublicConfigurations(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../internal/config/debezium/testdata/configs/*")
	if err != nil || len(paths) == 0 {
		t.Fatal(err, paths)
	}
	printed := 0
	for _, path := range paths {
		given := []string{"-config", path, "-key.converter=string", "-value.converter=string", "-header.converter=simple", "-database.url=host=h user=u dbname=d", "-database.password=geheim", "-topic.prefix=p"}
		code, stdout, _ := execute(t, nil, append(given, "-config.print")...)
		if code != daemon.OK || strings.Contains(stdout, "replace the placeholder") {
			continue // refused or missing, as testdata/expected says
		}
		printed++
		args, env := runInShell(t, stdout)
		brokers := "-bootstrap.servers=kafka:9092"
		if diff := cmp.Diff(settingsOf(t, append(given, brokers), nil), settingsOf(t, append(args, brokers), env)); diff != "" {
			t.Errorf("%s: the configuration (-), its print (+):\n%s\n%s", path, diff, stdout)
		}
	}
	if printed < 20 {
		t.Errorf("only %d configurations were printed; the test has lost its point", printed)
	}
}

// To see what becomes of a configuration takes neither the secrets nor the files of the machine that runs it.
func TestConfigPrintNeedsNothing(t *testing.T) {
	t.Parallel()
	content := strings.NewReplacer(`"database.hostname": "db"`, `"database.hostname": "${env:DB_HOST}", "database.port": "${env:DB_PORT}"`, `"geheim"`, `"${secrets:shop/db:password}"`,
		`"transforms": "outbox"`, `"producer.override.security.protocol": "SSL", "producer.override.ssl.truststore.type": "PEM", "producer.override.ssl.truststore.location": "/nowhere/ca.pem", "transforms": "outbox"`).Replace(connectorJSON)
	path := writeConfig(t, content)
	code, stdout, stderr := execute(t, nil, "-config", path, "-config.print")
	if code != daemon.OK || stderr != "" {
		t.Fatalf("exit %d: %s%s", code, stdout, stderr)
	}
	command, below, _ := strings.Cut(stdout[strings.Index(stdout, "OUTBOX_RELAY_DATABASE_PASSWORD="):], "\n# ")
	for _, want := range []string{"OUTBOX_RELAY_DATABASE_PASSWORD='${secrets:shop/db:password}'", "'-database.hostname=${env:DB_HOST}'", "'-database.port=${env:DB_PORT}'", "-ssl.truststore.location=/nowhere/ca.pem"} {
		if !strings.Contains(command, want) {
			t.Errorf("%s is not in the command line\n%s", want, command)
		}
	}
	for _, want := range []string{"environment variable DB_PORT is not set", `the config provider "secrets"`, "-bootstrap.servers is required"} {
		if !strings.Contains(below, want) {
			t.Errorf("%s is not below the command line\n%s", want, below)
		}
	}

	refused := writeConfig(t, strings.Replace(connectorJSON, `"transforms": "outbox"`, `"provide.transaction.metadata": "true", "transforms": "outbox"`, 1))
	code, stdout, _ = execute(t, nil, "-config", refused, "-config.print")
	if code != daemon.Config || !strings.Contains(stdout, " \\\n  -slot.name=theirs") || !strings.Contains(stdout, "\n# rejected: "+refused+":") {
		t.Errorf("with a refusal: exit %d\n%s", code, stdout)
	}
	if code, _, stderr = execute(t, nil, "-config", refused, "-config.print", "-config.ignore=provide.transaction.metadata"); code != daemon.OK {
		t.Errorf("with what settles it: exit %d: %s", code, stderr)
	}
}

func TestConfigPrintShape(t *testing.T) {
	t.Parallel()
	path := writeConfig(t, strings.Replace(connectorJSON, `"slot.name"`, `"slot.nmae": "x", "slot.name"`, 1))
	code, stdout, stderr := execute(t, []string{"OUTBOX_RELAY_LINGER_MS=5"}, "-config", path, "-config.print", "-log.level=debug")
	if code != daemon.OK || stderr != "" {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	for _, want := range []string{
		"# missing: -bootstrap.servers is required",
		"# ignored, as by Debezium: " + path, "did you mean slot.name?",
		"# notice: header.converter is not set",
		path + ":4 slot.name\n", "environment variable OUTBOX_RELAY_LINGER_MS\n", " flag\n", " Debezium's default\n",
		"secret: replace", "OUTBOX_RELAY_DATABASE_PASSWORD='***' \\\noutbox-relay \\\n",
		" \\\n  -slot.name=theirs \\\n", " \\\n  -linger.ms=5", " \\\n  -log.level=debug",
	} {
		if !strings.Contains(stdout, want) {
			t.Errorf("%q is not in\n%s", want, stdout)
		}
	}
	for _, not := range []string{"-config", "-bootstrap.servers=", "geheim"} {
		if strings.Contains(stdout, "\n  "+not) {
			t.Errorf("%q is in\n%s", not, stdout)
		}
	}
	if code, _, _ := execute(t, nil, "-config", path, "-config.print", "-linger.ms=x"); code != daemon.Config {
		t.Errorf("with a mistake beside what is missing: exit %d, want %d", code, daemon.Config)
	}
}
