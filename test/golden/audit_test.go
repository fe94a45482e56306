package golden_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/compat/records"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
)

// The topics hold Debezium's recorded records. -check must name the column that differs, and -verify must explain it.
func TestReplacedValuesAreExplained(t *testing.T) {
	const exitUndecidable = 5
	cases := load(t, "testdata")
	for name, want := range map[string]struct {
		column string
		code   int
		says   []string
	}{
		"null-with-default-string": {"aggregateid", exitHuman, []string{"0 missing and 1 different", "1 different only because Debezium"}},
		"null-with-default-quoted": {"payload", exitHuman, []string{"0 missing and 1 different", "1 different only because Debezium"}},
		"conv-header-string":       {"flag", exitHuman, []string{"0 missing and 1 different", "1 different only because Debezium"}},
		"types-numeric-nan":        {"n", exitUndecidable, []string{"1 of 2 events", "a value that the format cannot hold"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPlay(t, cases[slices.IndexFunc(cases, func(c *golden) bool { return c.name == name })])
			p.psql(t, "ddl.sql")
			p.psql(t, "insert.sql")
			p.db.Exec(t, slotrow.SQL(p.slot))
			p.produce(t, p.want)
			config := filepath.Join(t.TempDir(), "connector.json")
			if err := os.WriteFile(config, []byte(p.fill(t, "connector.json")), 0o600); err != nil {
				t.Fatal(err)
			}
			proctest.Launch(t, procs.Config{Args: append(p.arguments(config), "-check")}).MustEnd(t, 0, "in column "+want.column+" of public.outbox")
			proctest.Launch(t, procs.Config{Args: append(p.arguments(config), "-verify", "true")}).MustEnd(t, want.code, want.says...)
		})
	}
}

// produce writes records to the partitions that they name.
func (p *play) produce(t *testing.T, list []records.Record) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(p.cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, r := range list {
		record := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value}
		for _, h := range r.Headers {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
		}
		if err := client.ProduceSync(p.ctx, record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}
