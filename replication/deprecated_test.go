package replication_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/replication"
)

func TestShardName(t *testing.T) {
	t.Parallel()
	if got, want := replication.ShardName("outbox_relay", 1, 3), "outbox_relay_1_of_3"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParseShardFilter(t *testing.T) {
	t.Parallel()
	const (
		sharded   = "(((COALESCE(hashtext(aggregateid), 0) & 2147483647) % 3) = 1)"
		unrelated = "(aggregatetype = 'order'::text)"
	)
	want := replication.ShardFilter{Hash: "hashtext(aggregateid)", Index: 1, Count: 3}
	if got, ok := replication.ParseShardFilter(sharded); !ok || got != want {
		t.Errorf("got %+v and %t, want %+v", got, ok, want)
	}
	if got, ok := replication.ParseShardFilter(unrelated); ok {
		t.Errorf("%s was parsed as %+v", unrelated, got)
	}
}
