package main

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// parsed is the settings of a command line, or ends the test.
func parsed(t *testing.T, args ...string) *settings.Settings {
	t.Helper()
	set, s := settings.Declare("test")
	if err := set.Parse(append([]string{"-bootstrap.servers", "kafka:9092"}, args...), nil); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestConnectorMistakes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		args []string
		want string
	}{
		{[]string{"-extended.headers.enabled"}, "topic.prefix"},
		{[]string{"-table.include.list", "a.b", "-table.exclude.list", "a.c"}, "mutually exclusive"},
		{[]string{"-table.include.list", ""}, "set it to the outbox table"},
		{[]string{"-column.exclude.list", "a.b.(c"}, "column.exclude.list"},
		{[]string{"-unavailable.value.placeholder", "hex:0"}, "unavailable.value.placeholder"},
		{[]string{"-snapshot.mode", "custom"}, "snapshot.mode"},
		{[]string{"-publication.autocreate.mode", "some"}, "publication.autocreate.mode"},
	}
	for _, tt := range tests {
		code, _, stderr := execute(t, nil, append(tt.args, "-bootstrap.servers", "kafka:9092")...)
		if code != daemon.Config || !strings.Contains(stderr, tt.want) {
			t.Errorf("%v: exit %d, want %d and %q in\n%s", tt.args, code, daemon.Config, tt.want, stderr)
		}
	}
}
