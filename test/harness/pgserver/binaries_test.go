package pgserver_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

func TestFindSaysWhatToInstall(t *testing.T) {
	t.Setenv(pgserver.EnvVersion, "9")
	if _, err := pgserver.Find(t.Context()); !errors.Is(err, pgserver.ErrNotFound) || !strings.Contains(err.Error(), "Debian's package postgresql") {
		t.Errorf("error %v, want one that names the package to install", err)
	}
}
