package proctest

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// LastError returns the newest error in the JSON log. For a relay that has exited, that is its exit message.
func (r *Relay) LastError(t testing.TB) string {
	t.Helper()
	for _, line := range slices.Backward(strings.Split(r.Stderr(), "\n")) {
		if message, found := procs.LineField(line, "error"); found {
			return message
		}
	}
	t.Fatalf("the relay has logged no error:\n%s", r.Stderr())
	return ""
}
