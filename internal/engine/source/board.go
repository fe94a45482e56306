package source

import (
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// describer is a running source that adds its own state to a Status. It must be safe
// for concurrent use.
type describer interface {
	describe(*Status)
	MaySend() bool
}

// view is the latest knowledge about the database. What its pointers refer to is immutable.
type view struct {
	mode polling.Mode // in effect now

	reader   describer // nil between sessions and during a snapshot
	consumer Consumer  // of the latest session in this mode
	openedAt time.Time

	slotSample  *start.Sample
	tableSample *polling.Sample
	unusedSlot  *SlotUsage
	progress    *Progress

	recovers      bool // slot recovery is on
	recovery      Recovery
	switchBlocked error
	heldBack      string // why the server waits for a standby
	heldBackAt    time.Time
	contactAt     time.Time // when PostgreSQL last responded to the watcher or a standby relay
}

// board is where sources and watchers publish a view for Status.
type board struct {
	mu   sync.Mutex
	view view
}

func (b *board) read() view {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.view
}

func (b *board) update(change func(*view)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.view)
}

func (b *board) attach(reader describer, c Consumer) {
	b.update(func(v *view) { v.reader, v.consumer, v.openedAt = reader, c, time.Now() })
}

func (b *board) detach() {
	b.update(func(v *view) {
		v.reader, v.switchBlocked = nil, nil
		v.recovery.CheckpointAt, v.recovery.Problem = time.Time{}, ""
	})
}

// heldBackExpiry is how long a report of a lagging standby stays valid if no sample
// of the slot renews or clears it.
const heldBackExpiry = 12 * time.Second

func (v *view) isHeldBack() bool { return time.Since(v.heldBackAt) < heldBackExpiry }

// unreadWAL returns the bytes that the running stream has not received. Positions of
// earlier sessions do not count: the server may have been restored since.
func (v *view) unreadWAL() int64 {
	received := uint64(v.slotSample.Slot().ConfirmedFlushLSN)
	if v.reader != nil {
		received = max(received, v.consumer.Delivery.Received())
	}
	return max(0, int64(v.slotSample.Facts.End)-int64(received))
}
