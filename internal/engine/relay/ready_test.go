package relay_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
)

func TestNotReadyOnceTheSessionStopsSending(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	// The session keeps its slot for a moment while it waits for a response, so the first one never comes.
	requested := make(chan struct{})
	r.cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		close(requested)
		return nil, nil, true
	})
	run := r.start(t)
	run.status(t, "ready", func(s health.Status) bool { return s.Ready })
	r.insert(t, "outbox", 1)
	<-requested

	run.AbortSession(errors.New("handing over"))
	if run.Ready() == nil {
		t.Error("ready although the session sends nothing any more")
	}
	run.status(t, "ready in the next session", func(s health.Status) bool { return s.Ready && s.Acked() == 1 })
}
