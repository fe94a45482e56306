package golden_test

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/test/compat/records"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
)

const (
	caseTimeout = 2 * time.Minute // the cases take a second or two on a machine that is idle
	partitions  = 6               // of topics that a case does not mention, as the brokers had it that recorded the cases
)

func TestGoldens(t *testing.T) {
	playAll(t, load(t, "testdata"), 73)
}

// TestGoldensOfDebezium38 plays the cases in which Debezium 3.8.0 differs from the recordings.
func TestGoldensOfDebezium38(t *testing.T) {
	changes := map[string]*strings.Replacer{
		"expand-json":             strings.NewReplacer(`"{\"e\": [[], [1]]}"`, `{"e":[[],[1]]}`),
		"expand-empty-array-json": strings.NewReplacer(`"{\"m\": [[], [1]]}"`, `{"m":[[],[1]]}`),
	}
	cases := slices.DeleteFunc(load(t, "testdata"), func(c *golden) bool { return changes[c.name] == nil })
	for _, c := range cases {
		replaceValues(c.want, changes[c.name])
		c.args = append(c.args, "-debezium.compatibility=3.8")
	}
	playAll(t, cases, len(changes))
}

func playAll(t *testing.T, cases []*golden, count int) {
	if len(cases) != count {
		t.Errorf("%d cases found, want %d", len(cases), count)
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			want := c.expected(t)
			p := newPlay(t, c)
			p.needServer(t)
			p.run(t)
			p.judge(t, want)
			p.registry.judge(t, c)
		})
	}
}

// play is one case being played.
type play struct {
	*golden
	ctx       context.Context
	db        *pgtest.DB
	slot      string
	bootstrap string
	cluster   *kfake.Cluster
	registry  *schemaRegistry
	relay     *procs.Proc
	code      int // the relay's exit code
	polled    bool
	window    records.Window
}

func newPlay(t *testing.T, c *golden) *play {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), caseTimeout)
	t.Cleanup(cancel)
	p := &play{golden: c, ctx: ctx, db: pgtest.NewDB(t), window: records.Window{From: time.Now()}}
	p.slot = "golden_" + strings.ReplaceAll(c.name, "-", "_")
	p.bootstrap, p.cluster = kafkatest.NewFake(t, 1, nil, p.seeds()...)
	p.registry = newSchemaRegistry(t, c.Registry)
	return p
}

// wideScale finds a numeric type of a scale beyond its precision or below zero.
var wideScale = regexp.MustCompile(`numeric\(\d+, ?-\d+\)|numeric\(3, ?5\)`)

// needServer skips a case whose table the server cannot make.
func (p *play) needServer(t *testing.T) {
	t.Helper()
	if p.db.Server.Major() >= 19 && strings.Contains(p.fill(t, "ddl.sql"), "pg_lsn") { // 19 pads its text with zeros, unlike the recording
		p.db = pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{Major: 18}))
	}
	if found := wideScale.FindString(p.fill(t, "ddl.sql")); found != "" && p.db.Server.Major() < 15 {
		t.Skipf("PostgreSQL %d has no %s: 15 brought scales beyond the precision and below zero", p.db.Server.Major(), found)
	}
}

// seeds are the topics to make, with their partitions.
func (p *play) seeds() []kfake.Opt {
	topics := maps.Clone(p.Topics)
	if topics == nil {
		topics = make(map[string]int32)
	}
	for _, r := range p.want {
		if _, ok := topics[r.Topic]; !ok {
			topics[r.Topic] = partitions
		}
	}
	var seeds []kfake.Opt
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		seeds = append(seeds, kfake.SeedTopics(topics[topic], topic))
	}
	return seeds
}

// run plays the case up to the relay's end.
func (p *play) run(t *testing.T) {
	t.Helper()
	p.psql(t, "ddl.sql")
	p.psql(t, "before.sql")
	if p.polled {
		p.setUp(t)
	} else {
		p.db.Exec(t, slotrow.SQL(p.slot))
	}
	config := filepath.Join(t.TempDir(), "connector.json")
	if err := os.WriteFile(config, []byte(p.fill(t, "connector.json")), 0o600); err != nil {
		t.Fatal(err)
	}
	p.relay = proctest.Start(t, p.arguments(config), nil)
	if _, err := p.relay.WaitLog(p.ctx, 0, procs.Field("message", "streaming")); err == nil {
		p.psql(t, "insert.sql")
		if p.polled {
			p.awaitNoted(t)
		} else {
			p.db.AwaitConfirmed(t, p.slot, p.relay.Done())
		}
	} else if p.ctx.Err() != nil {
		t.Fatal(err)
	}
	code, err := p.relay.Stop(p.ctx)
	if err != nil {
		t.Fatal(err)
	}
	p.code, p.window.To = code, time.Now()
}

func (p *play) arguments(config string) []string {
	return slices.Concat([]string{
		"-config", config, "-bootstrap.servers", p.bootstrap, "-web.listen-address", "127.0.0.1:0",
		"-topic.creation.enable", "-topic.creation.default.partitions", strconv.Itoa(partitions),
	}, p.args, betterCases[p.name].args)
}

// fill returns a file of the case, empty if there is none, with the placeholders filled in.
func (p *play) fill(t *testing.T, file string) string {
	t.Helper()
	text, err := p.optional(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer(
		"@HOST@", "127.0.0.1", "@PORT@", strconv.Itoa(p.db.Server.Port()), "@DB@", p.db.Name, "@SLOT@", p.slot, "@PUB@", p.slot, "@REGISTRY@", p.registry.URL(),
	).Replace(text)
}

// psql runs a file of the case, statement by statement as the recording did.
func (p *play) psql(t *testing.T, file string) {
	t.Helper()
	script := p.fill(t, file)
	if script == "" {
		return
	}
	cmd := exec.CommandContext(p.ctx, "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", "-d", p.db.DSN, "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("psql -f %s: %v\n%s", file, err, out)
	}
}

// judge compares what arrived, and how the relay ended, with what is expected.
func (p *play) judge(t *testing.T, want outcome) {
	t.Helper()
	all := func(string) bool { return true }
	got, err := records.Read(p.ctx, p.cluster.ListenAddrs(), all, p.window)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range got {
		normaliseRun(r)
	}
	if diff := records.Diff(want.records, got); diff != "" {
		t.Error(diff)
	}
	if p.code != want.code {
		t.Errorf("the relay ended with exit code %d, want %d", p.code, want.code)
	}
	if !strings.Contains(p.relay.Stderr(), want.says) {
		t.Errorf("the relay did not say %q", want.says)
	}
}
