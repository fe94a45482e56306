package replication

import (
	"testing"
	"time"
)

func TestReplyRequestsShowOnlyAShutdown(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		timeout, interval time.Duration
		want              time.Duration // after the first request; 0 is never
	}{
		"shutdown":                          {senderTimeout, time.Millisecond, shutdownGrace},
		"shutdown of a distant server":      {senderTimeout, 500 * time.Millisecond, shutdownGrace},
		"shutdown without a timeout":        {0, time.Millisecond, shutdownGrace},
		"late updates":                      {senderTimeout, senderTimeout / 2, 0},
		"late updates with a short timeout": {200 * time.Millisecond, 100 * time.Millisecond, 0},
	} {
		var requests replyRequests
		var got time.Duration
		for at := time.Duration(0); at < time.Minute && got == 0; at += test.interval {
			if requests.showShutdown(time.Unix(1, 0).Add(at), test.timeout) {
				got = at
			}
		}
		if got != test.want {
			t.Errorf("%s: recognized after %s, want %s", name, got, test.want)
		}
	}
}
