package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHeartbeatTableIsExcludedFromPatterns(t *testing.T) {
	t.Parallel()
	chains := map[string][]string{
		"filter":           {"transforms=f,outbox", "transforms.f.type=Filter", "transforms.f.predicate=p", "predicates.p.pattern=.*heartbeat"},
		"router predicate": {"transforms.outbox.predicate=p", "predicates.p.pattern=.*outbox.*"},
		"negated":          {"transforms.outbox.predicate=p", "transforms.outbox.negate=true", "predicates.p.pattern=.*heartbeat"},
	}
	for name, chain := range chains {
		for _, list := range []string{`public\\..*`, ".*", "public.outbox_.*,public.heartbeat", "public.(outbox_a|heartbeat)"} {
			s, err := parseArgs(connectorFlag(t, append(chain, "predicates=p", "predicates.p.type=TopicNameMatches", "table.include.list="+list,
				"heartbeat.interval.ms=1000", "heartbeat.action.query=INSERT INTO public.heartbeat VALUES (now())")...))
			if err != nil {
				t.Errorf("%s, %s: %v", name, list, err)
				continue
			}
			tables := &s.Relay.Replication.Tables
			if !tables.Match("public", "outbox_a") || tables.Match("public", "heartbeat") || s.heartbeat.service.Query == "" {
				t.Errorf("%s, %s: tables %s, query %q, warnings %v", name, list, tables, s.heartbeat.service.Query, s.heartbeat.ignored)
			}
		}
	}
}

func TestImportedExactlyOnceCanBeOverridden(t *testing.T) {
	t.Parallel()
	connector := connectorFlag(t, "exactly.once.support=required")
	if id := mustParseArgs(t, connector).Relay.Transactions.ID; !strings.HasPrefix(id, "outbox-relay-debezium-") {
		t.Errorf("derived id %q", id)
	}
	for _, want := range []string{"", "mine"} {
		for _, override := range []string{"-transactional.id=" + want, "-config=" + writeConfig(t, "transactional.id="+want)} {
			if id := mustParseArgs(t, connector, override).Relay.Transactions.ID; id != want {
				t.Errorf("%s: id %q", override, id)
			}
		}
	}
}

func writeConfig(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "connector.json")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
