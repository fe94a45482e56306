package settings

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router"
)

func TestContextHeaders(t *testing.T) {
	t.Parallel()
	header := func(name, value string) router.ContextHeader {
		return router.ContextHeader{Key: "__debezium.context." + name, Value: value}
	}
	tests := []struct {
		args []string
		want []router.ContextHeader
	}{
		{nil, nil},
		{[]string{"-extended.headers.enabled"}, []router.ContextHeader{header("connectorLogicalName", "srv"), header("taskId", "0"), header("connectorName", "postgresql"), header("runId", "UUID")}},
	}
	for _, tt := range tests {
		got := parsed(t, append(tt.args, "-topic.prefix", "srv")...).Router.Context
		if n := len(got); n == 4 && uuid7.MatchString(got[3].Value) {
			got[3].Value = "UUID"
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%v: headers (-want +got):\n%s", tt.args, diff)
		}
	}
}

func TestTableLists(t *testing.T) {
	t.Parallel()
	tests := []struct {
		args []string
		want string
	}{
		{nil, `table.include.list "public.outbox"`},
		{[]string{"-table.exclude.list", "a.b"}, `table.exclude.list "a.b"`},
		{[]string{"-schema.include.list", "a"}, `schema.include.list "a"`},
		{[]string{"-schema.exclude.list", "a", "-table.include.list", "public.outbox"}, `table.include.list "public.outbox", schema.exclude.list "a"`},
	}
	for _, tt := range tests {
		if got := parsed(t, tt.args...).Relay.Replication.Tables.String(); got != tt.want {
			t.Errorf("%v: tables by %s, want %s", tt.args, got, tt.want)
		}
	}
}

func TestPlaceholder(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"__debezium_unavailable_value": "__debezium_unavailable_value", "hex:00ff": "\x00\xff", "": ""} {
		if got := string(parsed(t, "-unavailable.value.placeholder", text).Relay.Unavailable); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestSnapshotModes(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]start.SnapshotMode{
		"no_data": start.NoData, "initial": start.Initial, "initial_only": start.InitialOnly,
		"always": start.Always, "when_needed": start.WhenNeeded,
	} {
		if got := parsed(t, "-snapshot.mode", word).Relay.Replication.Snapshot; got != want {
			t.Errorf("%s: got %s, want %s", word, got, want)
		}
	}
	if got := parsed(t).Relay.Replication.Snapshot; got != start.NoData {
		t.Errorf("default: got %s, want %s", got, start.NoData)
	}
}

var uuid7 = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)

func TestListenerPrefixesAndConverterCase(t *testing.T) {
	t.Parallel()
	set, s := Declare("test")
	err := set.Parse([]string{"-bootstrap.servers", "SASL_SSL://k1:9093, PLAINTEXT://[::1]:9092", "-value.converter", "JSON", "-key.converter", "StringConverter"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(s.Kafka.BootstrapServers, ","); got != "k1:9093,[::1]:9092" {
		t.Errorf("brokers %s", got)
	}
	if key, value := s.converters[0].name, s.converters[1].name; key != "string" || value != "json" {
		t.Errorf("converters %s and %s", key, value)
	}
}
