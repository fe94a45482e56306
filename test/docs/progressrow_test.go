package docs_test

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

var columnDefinition = regexp.MustCompile(`(?m)^    ([a-z_]+) `)

// A new column or field must get its row in the table. The keys that only SQL writes have no declaration to compare with.
func TestProgressRowIsDescribed(t *testing.T) {
	t.Parallel()
	var names []string
	for _, match := range columnDefinition.FindAllStringSubmatch(progress.CreateSQL(dbstate.Name{}), -1) {
		names = append(names, match[1])
	}
	if len(names) == 0 {
		t.Fatal("found no column")
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[progress.State]()) {
		if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); key != "" {
			names = append(names, "state."+key)
		}
	}
	page := read(t, "docs/design/checkpoints.md").prose
	for _, name := range names {
		if !regexp.MustCompile("(?m)^\\|[^|]*`" + regexp.QuoteMeta(name) + "`").MatchString(page) {
			t.Errorf("the table of the progress row has no row for %s", name)
		}
	}
}
