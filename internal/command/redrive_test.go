package command

import (
	"errors"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/verify"
)

// The plans are given, because real ones would take a request timeout or a million dead letters.
func TestRedriveFailsIfItsPlanIsIncomplete(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		plan *verify.Plan
		want int
	}{
		"complete":                   {&verify.Plan{}, daemon.OK},
		"behind an open transaction": {&verify.Plan{Hidden: true}, daemon.Human},
		"too many dead letters":      {&verify.Plan{Deferred: 1}, daemon.Human},
	} {
		var r redriver
		_, unsettled := r.settleKeys(t.Context(), test.plan)
		if err := errors.Join(unsettled, r.leftOutError(test.plan)); daemon.Code(err) != test.want {
			t.Errorf("%s: got %v, want exit code %d", name, err, test.want)
		}
	}
}
