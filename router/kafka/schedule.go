package kafka

import (
	"container/heap"
	"time"
)

// schedule puts a partition where it waits for what it needs next. It is called
// whenever something about the partition has changed, and changes nothing for one
// that is already in its leader's list.
func (s *session) schedule(p *partition, now time.Time) {
	if p.place == ready {
		return
	}
	if !s.sendable(p) {
		s.timers.remove(p)
		return
	}
	if p.leader == nil {
		s.timers.remove(p)
		s.want(p.topic, now)
		return
	}
	due := p.retryAt
	if p.unsent() == nil && !s.full(p) {
		due = later(due, p.lingerAt)
	}
	if now.Before(due) {
		s.timers.set(p, due)
		return
	}
	s.timers.remove(p)
	p.leader.push(p)
}

// full answers whether the queue has enough for a batch, so that lingering would
// gain nothing.
func (s *session) full(p *partition) bool {
	return !s.batchesLinger() || p.queue.bytes >= p.topic.maxBatch
}

// expire schedules the partitions whose time has come.
func (s *session) expire(now time.Time) {
	for len(s.timers) > 0 && !now.Before(s.timers[0].due) {
		p := heap.Pop(&s.timers).(*partition)
		p.place = nowhere
		s.schedule(p, now)
	}
}

// timers holds the partitions that wait for a point in time, the earliest first.
type timers []*partition

var _ heap.Interface = (*timers)(nil)

func (t timers) Len() int           { return len(t) }
func (t timers) Less(i, j int) bool { return t[i].due.Before(t[j].due) }
func (t timers) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].heapAt, t[j].heapAt = i, j
}

func (t *timers) Push(x any) {
	p := x.(*partition)
	p.heapAt = len(*t)
	*t = append(*t, p)
}

func (t *timers) Pop() any {
	last := len(*t) - 1
	p := (*t)[last]
	(*t)[last] = nil
	*t = (*t)[:last]
	return p
}

// set makes p due at that time, whether or not it was waiting before.
func (t *timers) set(p *partition, due time.Time) {
	waiting := p.place == timed
	p.place, p.due = timed, due
	if waiting {
		heap.Fix(t, p.heapAt)
	} else {
		heap.Push(t, p)
	}
}

// remove takes p out if it is waiting.
func (t *timers) remove(p *partition) {
	if p.place == timed {
		heap.Remove(t, p.heapAt)
		p.place = nowhere
	}
}

// node is one broker, by its id. Nodes and their connections outlive a Run.
type node struct {
	id   int32
	addr string
	conn *conn // nil until something is sent, and after a failure

	listed bool // the cluster named it when it was last asked

	requests  []*request   // in flight on one connection, oldest first
	throttled bool         // by its latest response
	doubtAt   time.Time    // when leaders are looked up for want of an answer
	waiting   []*partition // that have something to send; may hold some that have moved since
	rested    bool         // its connection was idle before, and may be closed at the other end
	notBefore time.Time    // pause after a failure, or while the broker throttles us
	attempts  int          // failures in a row
}

func (n *node) busy() bool { return len(n.requests) > 0 }

// overdue reports whether a request has had no response for several seconds.
func (n *node) overdue(now time.Time) bool {
	return n.busy() && now.Sub(n.requests[0].sentAt) >= patience
}

func (n *node) push(p *partition) {
	p.place = ready
	n.waiting = append(n.waiting, p)
}

// first is the partition whose turn it is, or nil. Entries whose partition went
// elsewhere meanwhile are dropped on the way.
func (n *node) first() *partition {
	for len(n.waiting) > 0 {
		if p := n.waiting[0]; p.place == ready && p.leader == n {
			return p
		}
		n.shift()
	}
	return nil
}

// shift drops the first entry. The list moves down in its array, which stays.
func (n *node) shift() {
	last := len(n.waiting) - 1
	copy(n.waiting, n.waiting[1:])
	n.waiting[last] = nil
	n.waiting = n.waiting[:last]
}

// wake is when the loop has something to do though nothing happens.
func (s *session) wake(now time.Time) time.Time {
	at := later(s.idleAt, s.askAt)
	if s.asking {
		at = now.Add(time.Hour) // the answer wakes the loop
		if !s.silent {
			at = s.askedAt.Add(patience)
		}
	}
	sooner := func(t time.Time) {
		if t.Before(at) {
			at = t
		}
	}
	s.deadLetterLog.eachDue(sooner)
	if len(s.timers) > 0 {
		sooner(s.timers[0].due)
	}
	if s.txn != nil {
		if due := s.txn.wake(now); !due.IsZero() {
			sooner(due)
		}
	}
	for _, n := range s.nodes {
		if n.busy() {
			sooner(n.doubtAt)
			sooner(now.Add(fenceInterval))
		}
		if !n.busy() && now.Before(n.notBefore) && len(n.waiting) > 0 {
			sooner(n.notBefore)
		}
	}
	if s.asking {
		return at
	}
	for _, t := range s.lookups {
		sooner(later(t.lookupAt, s.askAt))
	}
	if !s.who.known() {
		sooner(s.askAt)
	}
	return at
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
