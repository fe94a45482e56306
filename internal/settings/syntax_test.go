package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func envFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "relay.env")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestConfigAcceptsAnEnvFile(t *testing.T) {
	t.Parallel()
	s := parsed(t, "-config", envFile(t, `# the shop
OUTBOX_RELAY_SLOT_NAME=shop
export OUTBOX_RELAY_TABLE_INCLUDE_LIST="public.events" # quoted
OUTBOX_RELAY_ROUTE_BY_FIELD=
OUTBOX_RELAY_METRICS_MAX_TOPICS=7
OUTBOX_RELAY_VALUE_CONVERTER=json
table.field.event.key=order_id
`))
	got := fmt.Sprintln(s.Relay.Replication.Slot, s.Relay.Replication.Tables.Match("public", "events"), s.Router.RouteByField,
		s.MaxTopics, s.Router.ValueConverter.Name, s.Router.EventKey)
	if want := "shop true aggregatetype 7 json order_id\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	for content, want := range map[string]string{
		"export OUTBOX_RELAY_SLOT_NAM=secret":         "did you mean OUTBOX_RELAY_SLOT_NAME?",
		"OUTBOX_RELAY_SLOT_NAME=a\nslot.name=secret":  "slot.name is set twice",
		"OUTBOX_RELAY_SLOT_NAME=a\nPGPASSWORD=secret": "unknown option PGPASSWORD",
	} {
		set, _ := Declare("test")
		err := set.Parse([]string{"-config", envFile(t, content)}, nil)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%q: got %v, want %q and no value", content, err, want)
		}
	}
}

func TestAllSizesAcceptSuffixes(t *testing.T) {
	t.Parallel()
	s := parsed(t, "-max.request.size=2M", "-batch.size=64k", "-max.row.size=16M", "-max.queue.size.in.bytes=32M")
	got := [...]int{s.Kafka.MaxRequestSize, s.Kafka.BatchSize, s.Relay.Replication.MaxRowBytes, s.Relay.Limits.Bytes}
	if want := [...]int{2 << 20, 64 << 10, 16 << 20, 32 << 20}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
