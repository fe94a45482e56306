package health

import (
	"maps"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
)

// maxStalledUnlabeled bounds the topics that /status lists beyond metrics.max-topics.
const maxStalledUnlabeled = 20

// separateStalled gives each topic beyond the limit an entry of its own once it has waited without an acknowledgement. The
// acknowledgements of the others under otherLabel would hide that. The caller holds l.mu.
func (l *labelSet) separateStalled(topics map[string]Topic, unlabeled map[string]queue.Waiting, now time.Time) {
	maps.DeleteFunc(l.unacknowledgedSince, func(name string, _ time.Time) bool { return unlabeled[name].Records == 0 })
	if l.unacknowledgedSince == nil {
		l.unacknowledgedSince = make(map[string]time.Time)
	}
	var stalled []string
	for name := range unlabeled {
		if since, known := l.unacknowledgedSince[name]; !known {
			l.unacknowledgedSince[name] = now
		} else if now.Sub(since) > retryGrace {
			stalled = append(stalled, name)
		}
	}
	if stalled == nil {
		return
	}
	slices.Sort(stalled)
	for _, name := range stalled[:min(len(stalled), maxStalledUnlabeled)] {
		topics[name] = Topic{Waiting: unlabeled[name].Records, Oldest: unlabeled[name].Oldest}
		rest := topics[otherLabel]
		if rest.Waiting -= unlabeled[name].Records; rest.Waiting == 0 {
			rest.Oldest = time.Time{}
		}
		topics[otherLabel] = rest
	}
}

// unlabeledAcked records an acknowledgement for a topic beyond the limit.
func (l *labelSet) unlabeledAcked(topic string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.unacknowledgedSince, topic)
}
