package relay

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
)

// outboxes are the tables that this process has known as outbox tables, by OID: a
// table keeps it when it is renamed, and the publication follows the table. They
// outlive a session, and come from each look at the server: of the start and of the watch.
type outboxes struct {
	news chan struct{} // readable after a look, and at a stop

	mu       sync.Mutex
	names    map[uint32]string // as the tables were called last
	suspects map[uint32]string // tables that the publication names and no list does; partitions, with the outbox that they are of
	looked   time.Time
	held     error // why the reader stands before a row
}

func newOutboxes() *outboxes {
	return &outboxes{news: make(chan struct{}, 1), names: make(map[uint32]string)}
}

// learn takes what a look has found that began at the time.
func (o *outboxes) learn(f *start.Facts, began time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.suspects, o.looked = make(map[uint32]string), began
	for i := range f.Tables {
		t := &f.Tables[i]
		if !t.Chosen {
			root := o.suspects[t.OID] // it may be known as a partition
			o.suspects[t.OID] = root
			continue
		}
		o.names[t.OID] = t.String()
		for _, part := range t.Parts {
			o.suspects[part] = t.String()
		}
	}
	signal(o.news)
}

// note keeps the name under which a table is an outbox table.
func (o *outboxes) note(rel *schema.Relation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.names[rel.OID] = rel.String()
}

// judge tells why a row that arrived at the time may not be passed by, although no list
// names its table; nil if it may. sure is false until a look has come after the row.
func (o *outboxes) judge(rel *schema.Relation, arrived time.Time) (problem error, sure bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	known := o.names[rel.OID]
	root, suspect := o.suspects[rel.OID]
	switch {
	case known != "":
		return fmt.Errorf("outbox table %s has rows that were written when it was %s, which table.include.list does not name; start with both names until they are relayed", known, rel), true
	case root != "":
		return fmt.Errorf("outbox table %s has rows that the publication sent under the name of its partition %s, which table.include.list does not name; start with both names until they are relayed", root, rel), true
	case suspect:
		return fmt.Errorf("%s has new rows, the publication names it, and it has the columns of an outbox, but no list names it: "+
			"name it in table.include.list, also if it is an outbox of another name or a partition; if this relay should not send its rows, take it out of the publication", rel), true
	}
	return nil, o.looked.After(arrived)
}

// knows reports whether a table is or was an outbox.
func (o *outboxes) knows(oid uint32) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.names[oid] != ""
}

// hold notes why the reader stands, nil if it goes on, and reports whether that is new.
func (o *outboxes) hold(err error) (fresh bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	fresh = err != nil && (o.held == nil || o.held.Error() != err.Error())
	o.held = err
	return fresh
}

// holding is why the reader stands before a row, or nil.
func (o *outboxes) holding() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.held
}

// unlisted judges a table that no list names: nil if its rows are nobody's concern,
// otherwise a target without a plan, whose rows go to passBy. The table alone is no
// reason to stop: one that became a partition is announced too, and its rows come as
// its root's.
func (t *tables) unlisted(rel *schema.Relation) *target {
	if chosen := &t.cfg.Replication.Tables; chosen.None || chosen.Excludes(rel.Namespace, rel.Name) { // with None the events are messages, and tables another relay's
		return nil
	}
	if _, err := t.cfg.Bind(rel); err != nil && !t.outboxes.knows(rel.OID) {
		return nil
	}
	return &target{rel: rel}
}

// errHeld is why a stop comes before a row of an unlisted table.
var errHeld = errors.New("stopped before a row of a table that no list names")

// passBy lets a row of an unlisted table pass if it is sure that it is no event. As long as it may
// be one it is neither skipped nor passed: the stream is kept alive, until somebody has
// taken the table out of the publication, or starts the relay with the table's name.
func (h *handler) passBy(t *target) error {
	arrived := time.Now()
	problem, sure := h.outboxes.judge(t.rel, arrived)
	if problem == nil && t.passed {
		return nil // a look has come after the first such row
	}
	defer h.outboxes.hold(nil)
	for ; problem != nil || !sure; problem, sure = h.outboxes.judge(t.rel, arrived) {
		if h.outboxes.hold(problem) {
			h.log.Error().Err(problem).Stringer("lsn", h.txn.CommitLSN).Str("reason", "table_unnamed").Msg("standing before a row that may be an event")
		}
		if h.stopping() {
			return refuse(errHeld)
		}
		h.publish(false)
		if err := h.wait(h.outboxes.news); err != nil {
			return err
		}
	}
	t.passed = true
	h.log.Warn().Stringer("table", t.rel).Stringer("lsn", h.txn.CommitLSN).
		Msg("rows of a published table that has the columns of an outbox are not relayed: no option names it; name it if it is one, perhaps renamed, else take it out of the publication")
	return nil
}
