package statuspage

import (
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
)

func TestAdviceFollowsTheOpenDeadLetters(t *testing.T) {
	t.Parallel()
	now := time.Now()
	yesterday := now.Add(-24 * time.Hour)
	for name, test := range map[string]struct {
		dead   health.DeadLetters
		advice bool
	}{
		"none":                 {health.DeadLetters{}, false},
		"open since yesterday": {health.DeadLetters{Total: 1, LastAt: yesterday, Open: new(int64(1))}, true},
		"open before startup":  {health.DeadLetters{Open: new(int64(1))}, true},
		"just resent":          {health.DeadLetters{Total: 1, LastAt: now, Open: new(int64(0))}, false},
		"without a row":        {health.DeadLetters{Total: 1, LastAt: now, LastUntrackedAt: now, Open: new(int64(0))}, true},
		"untracked and recent": {health.DeadLetters{Total: 1, LastAt: now}, true},
		"untracked and old":    {health.DeadLetters{Total: 1, LastAt: yesterday}, false},
	} {
		if advice := describe(&health.Status{At: now, Ready: true, DeadLetters: test.dead}, deadLetterTopic).Advice; strings.Contains(advice, "-resend dead-letters") != test.advice {
			t.Errorf("%s: the advice is %q", name, advice)
		}
	}
}
