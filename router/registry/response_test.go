package registry_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/router/registry"
)

func TestSizeOfAResponseIsLimited(t *testing.T) {
	lookUp := func(mebibytes int) error {
		s := newStand(t, nil)
		s.fake.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
			padding := strings.Repeat(" ", 1<<20)
			for range mebibytes {
				fmt.Fprint(w, padding)
			}
			fmt.Fprint(w, `{"id":1}`)
			return true
		})
		return s.registry.Lookup(t.Context(), &message("a", "x").Record)
	}
	if err := lookUp(16); err != nil {
		t.Errorf("a large response within the limit: %v", err)
	}
	if err := lookUp(64); err == nil || !strings.Contains(err.Error(), "64 MiB") || errors.As(err, new(*registry.RefusedError)) {
		t.Errorf("want an outage that names the limit, got: %v", err)
	}
}
