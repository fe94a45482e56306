package health

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
)

func TestLongPolledSnapshotAloneLeavesTheRelayAvailable(t *testing.T) {
	t.Parallel()
	const maxAge = time.Minute
	s := Status{At: time.Now(), State: PhaseStreaming}
	s.Activity = &source.Activity{Kind: source.SendingExistingRows, Since: s.At.Add(-2 * maxAge)}
	s.problems, s.NotReady = []string{s.lateProblem(maxAge)}, "late"
	if problem := s.availabilityProblem(maxAge); s.problems[0] == "" || problem != "" {
		t.Errorf("got the problems %q and %q, want a relay that is late, but available", s.problems, problem)
	}
	s.problems = append(s.problems, "Kafka is down")
	if s.availabilityProblem(maxAge) == "" {
		t.Error("the snapshot hides another problem")
	}
}
