package repair_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

func TestBodyCannotEndItsDoBlock(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ tag, body, want string }{
		{"", " a$b ", "DO $$ a$b $$"},
		{"", " $$ ", "DO $_$ $$ $_$"},
		{"", " $$_$ ", "DO $__$ $$_$ $__$"},
		{"", " a$", "DO $_$ a$$_$"},
		{"role", " $$ ", "DO $role$ $$ $role$"},
		{"role", " $role$ ", "DO $_role$ $role$ $_role$"},
	} {
		if got := repair.DoBlock(test.tag, test.body); got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
