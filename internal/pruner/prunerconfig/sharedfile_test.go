package prunerconfig

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/config/sharedfile"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

const relayLines = "database.url=postgres://relay@db/shop\nbootstrap.servers=kafka:9092\n"

// parseFiles parses one -config file for each text.
func parseFiles(t *testing.T, texts ...string) (*Settings, error) {
	t.Helper()
	var args []string
	for _, text := range texts {
		path := filepath.Join(t.TempDir(), "outbox.conf")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "-config", path)
	}
	set, s := Declare("")
	return s, set.Parse(args, nil)
}

func mustParseFiles(t *testing.T, texts ...string) *Settings {
	t.Helper()
	s, err := parseFiles(t, texts...)
	if err != nil {
		t.Fatalf("%q: %v", texts, err)
	}
	return s
}

func TestListenAddressBesideTheRelay(t *testing.T) {
	t.Parallel()
	const address = "web.listen-address="
	for _, tt := range []struct {
		files []string
		want  string
	}{
		{[]string{relayLines}, ":9291"},
		{[]string{relayLines + address + "127.0.0.1:9290"}, "127.0.0.1:9291"},
		{[]string{address + "'[::1]:8080' # probes\n" + relayLines}, "[::1]:8081"},
		{[]string{relayLines + address + "127.0.0.1:0"}, "127.0.0.1:0"},
		{[]string{"pruner." + address + ":7000\n" + address + ":8080"}, ":7000"},
		{[]string{address + ":7000", relayLines + address + ":8080"}, ":7000"},
		{[]string{"retention=1h\n" + address + ":7000"}, ":7000"},
	} {
		if got := mustParseFiles(t, tt.files...).Web.ListenAddress; got != tt.want {
			t.Errorf("%q: listens on %s, want %s", tt.files, got, tt.want)
		}
	}
}

func TestOptionsWithAnotherMeaningInTheRelay(t *testing.T) {
	t.Parallel()
	const lines = "batch.size=1048576\ntable.field.event.timestamp=occurred_at\nsasl.password='\xff\n"
	if p := mustParseFiles(t, relayLines+lines).Prune; p.BatchSize != 0 || p.AgeBy != prune.ByObserved {
		t.Errorf("the relay's lines gave batch size %d and age by %s", p.BatchSize, p.AgeBy)
	}
	for _, age := range []string{"retention.by=column", "pruner.table.field.event.timestamp=occurred_at"} {
		p := mustParseFiles(t, relayLines+lines+"pruner.batch.size=500\n"+age).Prune
		if p.BatchSize != 500 || p.AgeBy != prune.ByColumn || p.TimeColumn != "occurred_at" {
			t.Errorf("%s: batch size %d, age by %s %s", age, p.BatchSize, p.AgeBy, p.TimeColumn)
		}
	}
	if p := mustParseFiles(t, relayLines+"inbox.table=inbox").Prune; len(p.Tables) != 1 {
		t.Errorf("with an inbox, the relay's default outbox is not pruned: %v", p.Tables)
	}
}

func TestSeparateRoleInASharedFile(t *testing.T) {
	t.Parallel()
	for _, lines := range []string{
		"pruner.database.user=cleaner\npruner.database.password=own",
		"pruner.database.url=postgres://cleaner:own@db/shop",
	} {
		s := mustParseFiles(t, relayLines+"database.user=relay\ndatabase.password.file=/missing\n"+lines)
		config, err := s.Database.Connect()
		if err != nil {
			t.Fatal(err)
		}
		if config.User != "cleaner" || config.Password != "own" {
			t.Errorf("%q: connects as %s with password %q", lines, config.User, config.Password)
		}
	}
}

func TestMistakesInASharedFile(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"retension=1h":                     "did you mean retention?",
		"compresion.type=lz4":              "did you mean compression.type?",
		"pruner.retension=1h":              "did you mean pruner.retention?",
		"pruner.transactional.id=x":        "unknown option pruner.transactional.id",
		"pruner.config=other.conf":         "only valid on the command line",
		"pruner.batch.size=-1":             "is less than 0",
		"bootstrap.servers=again:9092":     "is set twice",
		"schema.include.list=app":          "name the outbox tables",
		"message.prefix.include.list=shop": "name the outbox tables",
		"web.listen-address=:65535":        "set pruner.web.listen-address",
	} {
		if _, err := parseFiles(t, relayLines+line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
	set, _ := Declare("")
	if err := set.Parse([]string{"-bootstrap.servers", "kafka:9092"}, nil); err == nil {
		t.Error("the command line accepts an option of the relay")
	}
}

func TestTableListAcceptsNamesAndPatterns(t *testing.T) {
	t.Parallel()
	list, err := parseTableList(`outbox, shop.Outbox,"a.b"."c*",public\.outbox, tenant_.*\.outbox,t[0-9]{1\,3}.outbox`)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, name := range list.names {
		names = append(names, name.String())
	}
	if diff := cmp.Diff([]string{"public.outbox", "shop.Outbox", "a.b.c*"}, names); diff != "" {
		t.Errorf("names (-want +got):\n%s", diff)
	}
	for i, name := range []string{"public.outbox", "Tenant_7.outbox", "t42.outbox"} {
		if len(list.patterns) != 3 || !list.patterns[i].Match(name) {
			t.Errorf("pattern %d of %v does not match %s", i, list.patterns, name)
		}
	}
}

// A name that both programs declare must mean the same to both, or be listed in sharedfile.Pruner.
func TestCommonOptionsAreReviewed(t *testing.T) {
	t.Parallel()
	reviewed := []string{
		"batch.size", "check", "check.format", "progress.table", "publication.name", "schema.exclude.list", "schema.include.list", "shard.count",
		"slot.name", "table.exclude.list", "table.field.event.payload", "table.field.event.timestamp", "table.field.position", "table.include.list",
	}
	for _, name := range sharedfile.Relay().Peer {
		group, _, _ := strings.Cut(name, ".")
		if slices.Contains(sharedfile.Pruner().Peer, name) && !slices.Contains(reviewed, name) && !slices.Contains([]string{"database", "log", "web"}, group) {
			t.Errorf("both programs have the option %s; decide what it means in a shared file", name)
		}
	}
}

func TestOwnURLReplacesTheRelaysConnection(t *testing.T) {
	t.Parallel()
	const own = "postgres://cleaner@pooler/alias?sslmode=disable"
	const relay = "bootstrap.servers=kafka:9092\ndatabase.hostname=db\ndatabase.port=6000\ndatabase.dbname=shop\ndatabase.user=relay\n" +
		"database.password=secret\ndatabase.sslmode=verify-full\ndatabase.sslcert=/missing\ndatabase.sslkey=/missing\ndatabase.auth=aws-iam\n"
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "outbox.conf")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return "-config=" + path
	}
	for name, given := range map[string]struct{ args, env []string }{
		"prefix":           {args: []string{file(relay + "pruner.database.url=" + own)}},
		"variable in file": {args: []string{file(relay + "OUTBOX_PRUNER_DATABASE_URL=" + own)}},
		"later file":       {args: []string{file(relay), file("database.url=" + own)}},
		"earlier file":     {args: []string{file("pruner.database.url=" + own), file(relay)}},
		"flag":             {args: []string{file(relay), "-database.url=" + own}},
		"variable":         {args: []string{file(relay)}, env: []string{"OUTBOX_PRUNER_DATABASE_URL=" + own}},
	} {
		set, s := Declare("")
		if err := set.Parse(given.args, given.env); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got := s.Database.Name(); got != "cleaner@pooler:5432/alias" || s.Database.Password != nil || s.Database.Auth != "password" {
			t.Errorf("%s: connects to %s with %+v", name, got, s.Database)
		}
	}

	// A file without an address completes a URL that both programs get from elsewhere.
	set, s := Declare("")
	err := set.Parse([]string{file("bootstrap.servers=kafka:9092\ndatabase.password=secret"), "-database.url=" + own}, nil)
	if err != nil || s.Database.Password == nil {
		t.Errorf("the file's password does not apply: %v", err)
	}
}

func TestWarnsThatTheRelaysTLSDoesNotApply(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{
		"pruner.database.url=postgres://cleaner@db/shop":                     true,
		"pruner.database.url=postgres://cleaner@db/shop?sslmode=verify-full": false,
		"pruner.database.user=cleaner":                                       false,
	} {
		var log strings.Builder
		mustParseFiles(t, relayLines+"database.sslmode=verify-full\n"+line).LogNotices(zerolog.New(&log))
		if strings.Contains(log.String(), "database.ssl* options do not apply") != want {
			t.Errorf("%s: logged %q", line, log.String())
		}
	}
}
