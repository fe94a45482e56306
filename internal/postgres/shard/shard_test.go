package shard_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/shard"
)

func TestParseFilter(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		`(((COALESCE(hashtext((aggregateid)::text), 0) & 2147483647) % 4) = 3)`: true,
		`(((COALESCE(uuid_hash("Key ""1"""), 0) & 2147483647) % 2) = 0)`:        true,
		`(((COALESCE(hashtext(k), 0) & 2147483647) % 2) = 2)`:                   false,
		`(((COALESCE(length(k), 0) & 2147483647) % 2) = 0)`:                     false,
		`((((COALESCE(hashtext(k), 0) & 2147483647) % 2) = 0) AND published)`:   false,
		``: false,
	} {
		if filter, ok := shard.ParseFilter(text); ok != want || ok && filter.String() != text {
			t.Errorf("ParseFilter(%q) = %v, %t; want %t", text, filter, ok, want)
		}
	}
}
