package catalog

import (
	"testing"
)

func TestParseName(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]Name{
		"outbox": {"public", "outbox"}, "shop.outbox": {"shop", "outbox"}, ` shop.Outbox `: {"shop", "Outbox"}, `"a.b".c`: {"a.b", "c"}, `a."b.c"`: {"a", "b.c"},
		"": {}, ".": {}, "a.": {}, ".a": {}, "a.b.c": {}, `"a`: {}, `"a"b`: {}, `""`: {},
	} {
		got, err := ParseName(text)
		if got != want || (err != nil) != (want == Name{}) {
			t.Errorf("%q: %v, %v, want %v", text, got, err, want)
		}
	}
}

// A reader that is seen to read other publications than the one that is named proves nothing.
func TestMayRead(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]bool{
		`START_REPLICATION SLOT "p" LOGICAL 0/0 ("proto_version" '1', "publication_names" 'p')`:         true,
		`START_REPLICATION SLOT "p" LOGICAL 0/0 (proto_version '1', PUBLICATION_NAMES 'other, P')`:      true,
		`START_REPLICATION SLOT "p" LOGICAL 0/0 (proto_version '1', publication_names '"other","p"')`:   true,
		`START_REPLICATION SLOT "p" LOGICAL 0/0 (proto_version '1', publication_names '"P","pp", p_2')`: false,
		``: true,
	} {
		slot := Slot{query: query}
		if got := slot.mayRead("p"); got != want {
			t.Errorf("%s: %v, want %v", query, got, want)
		}
	}
}
