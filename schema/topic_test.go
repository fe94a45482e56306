package schema_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema"
)

func TestCheckTopicName(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a", "outbox.event.order", "A-Z_0.9", strings.Repeat("x", 249), "..."} {
		if err := schema.CheckTopicName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{"", ".", "..", "Order Item", "ордер", "a/b", "a\x00", strings.Repeat("x", 250)} {
		if err := schema.CheckTopicName(name); err == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}
