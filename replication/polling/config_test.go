package polling_test

import (
	"os"
	"reflect"
	"regexp"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication/polling"
)

// Config is an alias of an internal type, so go doc shows only the fields that its comment lists.
func TestCommentOfConfigListsItsFields(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("config.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[polling.Config]()) {
		if !regexp.MustCompile(`(?m)^//\t` + field.Name + ` `).Match(source) {
			t.Errorf("the comment lacks the field %s", field.Name)
		}
	}
}
