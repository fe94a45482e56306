package replication

import (
	"testing"
	"time"
)

func TestConfirmationIsVerifiedOnlyOnceEventsPause(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		sinceCommit, sinceVerified time.Duration
		want                       bool
	}{
		"events flow":              {0, 2 * time.Second, false},
		"events have paused":       {2 * time.Second, 2 * time.Second, true},
		"a probe has just run":     {2 * time.Second, 0, false},
		"an event after a silence": {0, time.Minute, true},
	} {
		if got := verificationDue(test.sinceCommit, test.sinceVerified, time.Second); got != test.want {
			t.Errorf("%s: due is %t, want %t", name, got, test.want)
		}
	}
}
