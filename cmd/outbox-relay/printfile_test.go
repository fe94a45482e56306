package main

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/internal/command"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prunerconfig"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// printFile runs -config.print=file, which must succeed without showing the secret of these tests.
func printFile(t *testing.T, args ...string) (path, content, stderr string) {
	t.Helper()
	code, content, stderr := execute(t, nil, append(args, "-config.print=file")...)
	if code != daemon.OK || strings.Contains(content+stderr, "geheim") {
		t.Fatalf("%q: exit %d, or a secret in\n%s%s", args, code, content, stderr)
	}
	return writeConfig(t, content), content, stderr
}

// relayValues returns the options that are set, including secrets. With -config.print, no certificate has to exist.
func relayValues(t *testing.T, args, env []string) map[string]string {
	t.Helper()
	set, _ := settings.Declare("test")
	if err := set.Parse(append(args, "-config.print"), env); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return valuesOf(set)
}

func prunerValues(args ...string) (map[string]string, error) {
	set, _ := prunerconfig.Declare("test")
	err := set.Parse(append(args, "-config.print"), nil)
	if info, ok := errors.AsType[*options.InfoError](err); ok && info.Mistakes != nil {
		return nil, info.Mistakes
	}
	return valuesOf(set), nil
}

func valuesOf(set *options.Set) map[string]string {
	values := map[string]string{}
	for _, s := range set.Effective() {
		if s.Source.Kind != options.Default && !command.ForPrinting[s.Name] {
			values[s.Name] = set.Text(s.Name)
		}
	}
	return values
}

// assertSameConfiguration loads the printed file in both programs. It supplies only the variables that the output names.
func assertSameConfiguration(t *testing.T, given ...string) {
	t.Helper()
	path, content, stderr := printFile(t, given...)
	want := relayValues(t, given, nil)
	var env []string
	for name, value := range want {
		variable := "OUTBOX_RELAY_" + strings.ToUpper(strings.ReplaceAll(name, ".", "_"))
		if slices.Contains(strings.Fields(stderr), variable) {
			env = append(env, variable+"="+value)
		}
	}
	if diff := cmp.Diff(want, relayValues(t, []string{"-config", path}, env)); diff != "" {
		t.Errorf("%q: the configuration (-), the file (+):\n%s\n%s", given, diff, content)
	}
	pruner, err := prunerValues("-config", path)
	if (err != nil) != strings.Contains(stderr, "before you start outbox-pruner") {
		t.Errorf("%q: the pruner says %v, and the relay said:\n%s", given, err, stderr)
	}
	for name, value := range pruner {
		if value != want[name] {
			t.Errorf("%q: the pruner reads %s as %q, want %q", given, name, value, want[name])
		}
	}
	if err != nil {
		t.Logf("%q: %v", given, err)
	}
}

func TestPrintedFileOfPublicConfigurations(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../internal/config/debezium/testdata/configs/[0-9]*")
	if err != nil {
		t.Fatal(err)
	}
	compared := 0
	for _, path := range paths {
		// Many configurations leave these to the worker or to placeholders.
		given := []string{"-config", path}
		for _, completion := range []string{"-bootstrap.servers=kafka:9092", "-database.url=host=h -database.password=geheim",
			"-key.converter=string -value.converter=string -header.converter=simple", "-topic.prefix=p", ""} {
			if set, _ := settings.Declare("test"); set.Parse(append(given, "-config.print"), nil) == nil {
				assertSameConfiguration(t, given...)
				compared++
				break
			}
			given = append(given, strings.Fields(completion)...)
		}
	}
	if compared < 40 {
		t.Errorf("only %d of %d configurations were compared", compared, len(paths))
	}
}

func TestPrintedFileKeepsAwkwardValues(t *testing.T) {
	t.Parallel()
	for _, value := range []string{
		"", " lead", "trail ", "a # b", "#a", `"quoted"`, `'quoted'`, `it's "both" # c`, `"open`, `a \`, `a\\b\"`, "a ; b", "a // b", "“a”",
		"two\nlines", "a\r\nslot.name=other", "tab\t", "ä\u00a0", "\xff", "a:=b", `:="a"`, "${env:HOME}", "=",
	} {
		// One option of each syntax: plain, verbatim, and both also as the pruner reads them.
		for _, option := range []string{"table.field.event.type", "snapshot.where", "ssl.truststore.certificates", "table.field.event.timestamp", "publication.name"} {
			given := []string{"-bootstrap.servers=kafka:9092", "-" + option + "=" + value}
			if value != "" || option != "publication.name" {
				assertSameConfiguration(t, given...)
			}
		}
	}
	assertSameConfiguration(t, "-bootstrap.servers=kafka:9092", `-progress.table="A b"."c # d"`, `-table.include.list=public\.a,"b"`)
}

func TestPrintedFileNamesItsSecrets(t *testing.T) {
	t.Parallel()
	own := writeConfig(t, "pruner.database.url='postgres://pruner:geheim@db/shop'\npruner.database.sslpassword=geheim\n")
	_, content, stderr := printFile(t, "-config", own, "-database.url=postgres://relay:geheim@db:5432/shop?sslmode=require",
		"-sasl.password=geheim", "-value.converter.schema.registry.url=https://u:geheim@registry",
		"-heartbeat.interval.ms=1000", "-topic.prefix=p", "-heartbeat.action.query=SELECT f('geheim')")
	for _, want := range []string{
		"\ndatabase.url=postgres://relay@db:5432/shop?sslmode=require\n#database.password.file=\n",
		"\npruner.database.url=postgres://pruner@db/shop\n#pruner.database.password.file=\n",
		"\n#sasl.password.file=\n", "\n#bootstrap.servers=\n",
	} {
		if !strings.Contains(content, want) {
			t.Errorf("%q is not in\n%s", want, content)
		}
	}
	for _, want := range []string{
		"OUTBOX_RELAY_DATABASE_PASSWORD and OUTBOX_PRUNER_DATABASE_PASSWORD", "OUTBOX_PRUNER_DATABASE_SSLPASSWORD", "OUTBOX_RELAY_SASL_PASSWORD",
		"OUTBOX_RELAY_VALUE_CONVERTER_SCHEMA_REGISTRY_URL", "OUTBOX_RELAY_HEARTBEAT_ACTION_QUERY", "OUTBOX_RELAY_BOOTSTRAP_SERVERS",
	} {
		if !strings.Contains(content, want) || !strings.Contains(stderr, want) {
			t.Errorf("%q is not in both the file and stderr:\n%s\n%s", want, content, stderr)
		}
	}
	for _, url := range []string{"host=db password=geheim", "postgres://u:other@db/shop?sslpassword=geheim", "postgres://u:12#geheim@db/shop", "postgres://u:a@b?geheim@db/shop"} {
		assertSameConfiguration(t, "-bootstrap.servers=kafka:9092", "-database.url="+url)
	}
}

// The relay does not validate the pruner's URL, so a password with unescaped characters reaches the printer.
func TestPrintedFileHasNoPartOfAnUnescapedPassword(t *testing.T) {
	t.Parallel()
	for _, password := range []string{"a@geheim/b", "a@b#geheim"} {
		printFile(t, "-config", writeConfig(t, "pruner.database.url=postgres://pruner:"+password+"@db/shop\n"))
	}
}

// The brokers may come from a variable. The pruner must still not take the relay's batch size and address for its own.
func TestPrintedFileIsSharedWithoutBrokers(t *testing.T) {
	t.Parallel()
	path, content, _ := printFile(t, "-batch.size=100000", "-web.listen-address=127.0.0.1:9290")
	if pruner, err := prunerValues("-config", path); err != nil || len(pruner) != 0 {
		t.Errorf("the pruner reads %v: %v\n%s", pruner, err, content)
	}
}

func TestPrintedFileKeepsThePrunersLines(t *testing.T) {
	t.Parallel()
	files := []string{
		"-config", writeConfig(t, "bootstrap.servers=kafka:9092\npruner.retention=1d\npruner.interval=2m\ninterval=3m\nbatch.size=64k\n"),
		"-config", writeConfig(t, "mode=polling\nretention=3d # short\ninbox.table=\"In Box\"\nOUTBOX_PRUNER_BATCH_SIZE=7\ninbox.column:=\"a\\nb\"\n"),
	}
	path, content, _ := printFile(t, append(files, "-check", "-check.format=text")...)
	want, errWant := prunerValues(append(files, "-check.format=text")...)
	got, errGot := prunerValues("-config", path)
	if err := errors.Join(errWant, errGot); err != nil || !maps.Equal(want, got) {
		t.Errorf("the pruner reads %v, want %v: %v\n%s", got, want, err, content)
	}
}

// The relay tolerates these settings only while they are imported.
func TestPrintedFileOfOverruledImports(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ keys, flags, want string }{
		{keys: `"heartbeat.interval.ms": "1000", "heartbeat.action.query": "DELETE FROM public.outbox",`, want: "\nheartbeat.action.query=\n"},
		{keys: `"heartbeat.interval.ms": "1000", "topic.heartbeat.prefix": "not a topic",`, want: "\nheartbeat.records.enable=false\n"},
	} {
		connector := writeConfig(t, strings.Replace(connectorJSON, `"transforms":`, tt.keys+`"transforms":`, 1))
		path, content, _ := printFile(t, append(strings.Fields(tt.flags), "-config", connector, "-bootstrap.servers=kafka:9092")...)
		relayValues(t, []string{"-config", path}, nil)
		if !strings.Contains(content, tt.want) {
			t.Errorf("%q is not in\n%s", tt.want, content)
		}
	}
}

// A file without these options would load, and give other records.
func TestNoFileIsPrintedForAnIncompleteImport(t *testing.T) {
	t.Parallel()
	for _, key := range []string{`"provide.transaction.metadata": "true"`, `"transforms.outbox.route.by.field": "${env:UNSET}"`} {
		connector := writeConfig(t, strings.Replace(connectorJSON, `"transforms":`, key+`, "transforms":`, 1))
		if code, stdout, stderr := execute(t, nil, "-config", connector, "-config.print=file"); code != daemon.Config || stdout != "" || !strings.Contains(stderr, connector) {
			t.Errorf("%s: exit %d\n%s%s", key, code, stdout, stderr)
		}
	}
	placeholders := strings.NewReplacer(`"u"`, `"${secrets:db:user}"`, `"geheim"`, `"${secrets:db:password}"`).Replace(connectorJSON)
	if _, content, _ := printFile(t, "-config", writeConfig(t, placeholders)); !strings.Contains(content, "\n#database.user=\n#database.password.file=\n") {
		t.Errorf("the credentials are not left to supply:\n%s", content)
	}
}

func TestConfigPrintFormats(t *testing.T) {
	t.Parallel()
	const asCommand, asFile = "-slot.name=s\n", "\nslot.name=s\n"
	for _, tt := range []struct{ args, variable, want string }{
		{args: "-config.print", want: asCommand},
		{args: "-config.print=true", want: asCommand},
		{variable: "1", want: asCommand},
		{args: "-config.print file", want: asFile},
		{variable: "file", want: asFile},
		{args: "-config.print=false", want: "-bootstrap.servers is required"},
		{args: "-config.print=yaml", want: "is not one of true, false, file"},
	} {
		_, stdout, stderr := execute(t, []string{"OUTBOX_RELAY_CONFIG_PRINT=" + tt.variable}, append(strings.Fields(tt.args), "-slot.name=s")...)
		if !strings.Contains(stdout+stderr, tt.want) {
			t.Errorf("%+v: got\n%s%s", tt, stdout, stderr)
		}
	}
}
