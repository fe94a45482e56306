package main

import (
	"os"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

const jsonConverterLine = "value.converter=org.apache.kafka.connect.json.JsonConverter\n"

// printFiles runs -config.print on files with the given contents.
func printFiles(t *testing.T, contents ...string) (code int, output string) {
	t.Helper()
	args := []string{"-config.print"}
	for _, content := range contents {
		args = append(args, "-config", writeConfig(t, content))
	}
	code, stdout, stderr := execute(t, nil, args...)
	return code, stdout + stderr
}

// effective parses files and returns the value of each option.
func effective(t *testing.T, env []string, contents ...string) map[string]string {
	t.Helper()
	args := []string{"-bootstrap.servers=kafka:9092"}
	for _, content := range contents {
		args = append(args, "-config", writeConfig(t, content))
	}
	set, _ := settings.Declare("test")
	if err := set.Parse(args, env); err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for _, setting := range set.Effective() {
		values[setting.Name] = setting.Value
	}
	return values
}

func TestOwnFileMayNameAConverterClass(t *testing.T) {
	t.Parallel()
	own := "slot.name=abc\nmode=polling\n" + jsonConverterLine
	for name, files := range map[string][]string{"alone": {own}, "beside a connector": {connectorJSON, own}} {
		got := effective(t, nil, files...)
		if got["slot.name"] != "abc" || got["mode"] != "polling" || !strings.Contains(got["value.converter"], "JsonConverter") {
			t.Errorf("%s: slot %s, mode %s, converter %s", name, got["slot.name"], got["mode"], got["value.converter"])
		}
	}
}

func TestFileWithOnlySharedOptionsIsAWorkerOnlyBesideAConnector(t *testing.T) {
	t.Parallel()
	shared := "client.id=mine\n" + jsonConverterLine
	if got := effective(t, nil, shared); got["client.id"] != "mine" {
		t.Errorf("alone: client.id=%s", got["client.id"])
	}
	if got := effective(t, nil, connectorJSON, shared); got["value.converter"] != "string" {
		t.Errorf("the worker's converter overrides the connector's: %s", got["value.converter"])
	}
}

func TestRelayOptionInAWorkerFileIsExplained(t *testing.T) {
	t.Parallel()
	_, output := printFiles(t, connectorJSON, "group.id=connect\nmode=polling\nslot.name=abc\n")
	for _, want := range []string{"mode: it has no effect in this file", "slot.name: it belongs in the connector's configuration"} {
		if !strings.Contains(output, want) {
			t.Errorf("no %q in\n%s", want, output)
		}
	}
}

func TestQuotesAndCommentsInOwnFiles(t *testing.T) {
	t.Parallel()
	const insertHeader = `[{"header":"h","type":"InsertHeader","value.literal":"a # b"}]`
	for _, test := range []struct{ name, text, want string }{
		{"route.topic.regex", `"(?<routedByValue>.*)"`, "(?<routedByValue>.*)"},
		{"route.topic.regex", `'(?<routedByValue>\w+)' # any type`, `(?<routedByValue>\w+)`},
		{"route.topic.regex", `Order #(?<routedByValue>.*)`, "Order #(?<routedByValue>.*)"},
		{"table.fields.additional.placement", "type:header:eventType # for billing", "type:header:eventType"},
		{"skip.lsn", "16/B374D848#2 # too large", "16/B374D848#2"},
		{"snapshot.where", `payload #>> '{a}' = 'b # c' AND flags # mask = 0`, `payload #>> '{a}' = 'b # c' AND flags # mask = 0`},
		{"snapshot.order.by", `"createdAt"`, `"createdAt"`},
		{"progress.table", `"my.progress" # one name`, `"my.progress"`},
		{"transforms.after", insertHeader, insertHeader},
		{"verify", `"isSent"`, `"isSent"`},
		{"database.url", `"postgres://app@db/shop?sslmode=require"`, "postgres://app@db/shop?sslmode=require"},
	} {
		variable := "OUTBOX_RELAY_" + strings.ToUpper(strings.ReplaceAll(test.name, ".", "_"))
		if got := effective(t, nil, test.name+" = "+test.text+"\r\n")[test.name]; got != test.want {
			t.Errorf("%s=%s in a file is %s", test.name, test.text, got)
		}
		if got := effective(t, []string{variable + "=" + test.text})[test.name]; got != test.want {
			t.Errorf("%s=%s is %s", variable, test.text, got)
		}
	}
}

func TestMalformedFilesNameLineAndCause(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]string{
		"slot.name: abc\nmode: polling\n":                                   ":1: not of the form name=value; write slot.name=VALUE",
		"database.hostname: db\nmode=polling\n":                             ":1: not of the form name=value; write database.hostname=VALUE",
		"slot.create\n":                                                     ":1: not of the form name=value; write slot.create=true",
		"-slot.name abc\n":                                                  ":1: not of the form name=value; write slot.name=VALUE",
		"Relay settings\nslot.name=abc\n":                                   ":1: not of the form name=value",
		"mode=polling\ntopic.prefix=\"shop\n":                               ":2: topic.prefix: the opening quote is not closed",
		"topic.prefix=“shop”\n":                                             ":1: topic.prefix: the value is in typographic quotes",
		"topic.prefix=shop ; the name\n":                                    ":1: topic.prefix: only # starts a comment",
		"-topic.prefix=shop \\\n":                                           ":1: topic.prefix: a line cannot be continued",
		"topic.prefix=caf\xe9\n":                                            ":1: topic.prefix: the value is not valid UTF-8",
		"m\x00o\x00d\x00e\x00":                                              "UTF-16 without a byte order mark",
		"database.url postgres://u:hunter2@h/d?sslmode=x\n":                 ":1: not of the form name=value; write database.url=VALUE",
		"mode=polling\npostgres://u:hunter2@h/d?sslmode=x\n":                ":2: not of the form name=value",
		"ssl.keystore.key=-----BEGIN\nhunter2AAAA==\n":                      ":2: not of the form name=value",
		"database.url=mysql://u:hunter2@h/d?a=b\n":                          ":1: database.url: unsupported URL",
		"database.hostname=postgres://u:hunter2@h/d\n":                      ":1: database.hostname: is not a host name",
		"bootstrap.servers=SSL://kafka\n":                                   `:1: bootstrap.servers: "kafka" is not host:port`,
		"```json\n" + connectorJSON + "\n```\n":                             "line 1: remove the Markdown code fence",
		"spec:\n\tconfig: {}\n":                                             "line 2: invalid YAML: indent with spaces",
		"apiVersion:\u00a0kafka.strimzi.io/v1beta2\nkind: KafkaConnector\n": "line 1: replace the non-breaking space",
		"spec:\n  config:\u00a0\n    transforms: a\n":                       "line 2: replace the non-breaking space",
		"transforms=a\nconnector.class=\"PostgresConnector\"\n":             "quotes are part of the value",
		"// the connector\n" + connectorJSON:                                "line 1: invalid JSON: comments are not allowed",
		"# the connector\n" + connectorJSON:                                 "line 1: invalid JSON: comments are not allowed",
		strings.TrimSuffix(connectorJSON, "}}") + ",}}":                     "line 6: invalid JSON: remove the comma",
		"DEBEZIUM_SINK_TYPE=kafka\nDEBEZIUM_TRANSFORMS: abc\n":              "line 2: not of the form NAME=value",
	} {
		code, output := printFiles(t, content)
		if code != daemon.Config || !strings.Contains(output, want) || strings.Contains(output, "hunter2") {
			t.Errorf("%q: exit %d, want %q and no secret in\n%s", content, code, want, output)
		}
	}
}

func TestMistypedOptionIsAnErrorInEveryCommand(t *testing.T) {
	t.Parallel()
	for _, command := range []string{
		"-print-ddl", "-print-ddl=inbox", "-print-metrics", "-print-options", "-print-man", "-completion", "-healthcheck", "-healthcheck.live",
		"-version", "-check", "-resend=true", "-verify=true",
	} {
		code, stdout, stderr := execute(t, nil, "-mdoe=polling", command)
		if code != daemon.Config || stdout != "" || !strings.Contains(stderr, "did you mean -mode?") {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", command, code, stdout, stderr)
		}
	}
	if code, stdout, stderr := execute(t, nil, "-mdoe=polling", "-help"); code != daemon.Config || !strings.Contains(stdout, "-mode") || stderr == "" {
		t.Errorf("-help: exit %d, stderr %q", code, stderr)
	}
	if code, _, _ := execute(t, nil, "-mdoe=polling", "-config.print"); code != daemon.Config {
		t.Errorf("-config.print: exit %d", code)
	}
	if code, stdout, _ := execute(t, []string{"OUTBOX_RELAY_MDOE=polling"}, "-print-ddl"); code != daemon.Config || stdout != "" {
		t.Errorf("mistyped variable: exit %d, stdout %q", code, stdout)
	}
	if code, stdout, _ := execute(t, nil, "-config", writeConfig(t, "mode=poling\n"), "-print-ddl"); code != daemon.Config || stdout != "" {
		t.Errorf("mistyped value in a file: exit %d, stdout %q", code, stdout)
	}
}

func TestJoinedFlagAndValueShowsNoSecret(t *testing.T) {
	t.Parallel()
	for _, arg := range []string{"-database.password hunter2", "-database.pasword:hunter2", "-database.url postgres://u:hunter2@h/d?a=b"} {
		if code, _, stderr := execute(t, nil, arg); code != daemon.Config || strings.Contains(stderr, "hunter2") {
			t.Errorf("%s: exit %d: %s", arg, code, stderr)
		}
	}
}

func TestOversizedConfigurationIsRejected(t *testing.T) {
	t.Parallel()
	path := writeConfig(t, "")
	if err := os.Truncate(path, textfile.MaxSize+1); err != nil {
		t.Fatal(err)
	}
	placeholder := writeConfig(t, strings.Replace(connectorJSON, `"u"`, `"${file:`+path+`:user}"`, 1))
	for _, config := range []string{path, placeholder} {
		if code, _, stderr := execute(t, nil, "-config", config); code != daemon.Config || !strings.Contains(stderr, "size limit of 4 MiB") {
			t.Errorf("exit %d: %s", code, stderr)
		}
	}
}
