package registry_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/router/registry"
)

func TestFieldThatTheLatestVersionLacksIsLoggedOnce(t *testing.T) {
	orderOf := func(itemFields ...string) string {
		return record("Order", "items", `{"type":"array","items":`+record("Item", itemFields...)+`}`)
	}
	own := orderOf("cents", `"int"`, "discount", nullable(`"int"`))
	const discounted = `{"items":[{"cents":1,"discount":null},{"cents":2,"discount":50}]}`

	var log bytes.Buffer
	var config registry.Config
	s := newStand(t, func(c *registry.Config) { useLatest(c); config = *c })
	restart := func() {
		log.Reset()
		var err error
		if s.registry, err = registry.New(nil, &config, zerolog.New(&log), func(string) {}); err != nil {
			t.Fatal(err)
		}
	}
	send := func(value string, wantLines int) {
		t.Helper()
		if m := s.take(t, avroMessage(t, own, value))[0]; m.Refused != nil {
			t.Fatal(m.Refused.Detail)
		}
		if got := log.String(); strings.Count(got, "\n") != wantLines || strings.Count(got, `"items.discount"`) != wantLines {
			t.Fatalf("after %s: want %d warnings about items.discount, got %q", value, wantLines, got)
		}
	}

	s.register(t, "a-value", orderOf("cents", `"long"`))
	restart()
	send(`{"items":[{"cents":1,"discount":null}]}`, 0)
	send(discounted, 1)
	send(discounted, 1)

	s.register(t, "a-value", orderOf("cents", `"long"`, "discount", nullable(`"int"`)+`,"default":null`))
	restart()
	send(discounted, 0)
}
