package proof

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
)

// Polls is the stamp of a relay that polls or uses -slot.recover. Its progress row takes the place of a slot.
const Polls = "polls"

// Sighting is what was seen of a slot at one moment.
type Sighting struct {
	System    string        `json:"system"`            // system identifier of the server
	Timeline  string        `json:"timeline"`          // on which it writes
	Flushed   pglogrepl.LSN `json:"flushed"`           // how far it had flushed before the slot was looked up
	Restart   pglogrepl.LSN `json:"restart"`           // restart_lsn
	Confirmed pglogrepl.LSN `json:"confirmed"`         // confirmed_flush_lsn
	Stamp     string        `json:"stamp,omitempty"`   // stats_reset; empty if there is none, or none that can be trusted
	Sender    string        `json:"sender,omitempty"`  // the walsender's process and START_REPLICATION; empty if not seen
	Synced    bool          `json:"synced,omitempty"`  // copied from a primary by slot synchronization
	Version   int64         `json:"version,omitempty"` // of the progress row; a recreated row starts again at 0
}

// Continues reports whether s shows the same slot as one that was seen under the same name before. False means that
// nothing proves it, not that it is another.
func (s Sighting) Continues(before Sighting) bool {
	if s.System != before.System || s.Version < before.Version {
		return false
	}
	return s.Stamp != "" && s.Stamp == before.Stamp ||
		s.Sender != "" && s.Sender == before.Sender ||
		s.older(before.Flushed) && (s.Timeline == before.Timeline || s.Synced)
}

// older reports whether the slot was made before the server had flushed up to a position. restart_lsn begins where the
// server inserts at that moment, which is never below what is flushed, and only moves on.
func (s Sighting) older(flushed pglogrepl.LSN) bool {
	return s.Restart != 0 && s.Restart < flushed
}

// Range is the transactions of which it is known that the slot carried and its reader confirmed them. It is empty when
// From is To: then it has begun and nothing is confirmed yet.
type Range struct {
	From  XID       `json:"from"`  // inclusive
	To    XID       `json:"to"`    // exclusive
	Since time.Time `json:"since"` // the server's clock when it began
	// Above is set if a progress row confirmed the range. It then proves only rows with a higher position.
	Above *int64 `json:"above,omitempty"`
}

// Leaf is a table that holds rows: the outbox itself, or one of its partitions.
type Leaf struct {
	Print string `json:"print"` // changes when rows may have got in otherwise than by an insert that was published
	// Ground changes when its name or schema may have: what was inserted meanwhile may have gone out under another name, or not at all.
	Ground string `json:"ground"`
	Node   uint32 `json:"node"`           // relation's file node, a part of Print
	From   XID    `json:"from,omitempty"` // rows of transactions before it are unproven; 0 for no limit
	// Rewritten reports that only a rewrite has set From. A rewrite may change transaction IDs, but keeps positions.
	Rewritten bool `json:"rewritten,omitempty"`
	// Since is the server's clock when From was set, or when it was first read from a ledger without that time.
	Since time.Time `json:"since,omitzero"`

	// Creator is the xmin of the transaction that created it as a partition; 0 if it may have held rows outside the table.
	Creator uint32 `json:"-"`
}

// attachment is the part of Print that a rewrite does not change.
func (l Leaf) attachment() string {
	attachment, _, _ := strings.Cut(l.Print, "node ")
	return attachment
}

// Slot is what is known of one slot.
type Slot struct {
	Last   Sighting `json:"last"`
	Ground string   `json:"ground"` // the publication's identity: changes when what it publishes may have changed
	Ranges []Range  `json:"ranges"`

	unverifiable bool // see Evidence.Unverifiable
}

// Mark says that all transactions below To had ended at a time.
type Mark struct {
	At time.Time `json:"at"`
	To XID       `json:"to"`
	// Highest bounds the positions of those transactions' rows, if it is known. It only says where
	// to look for expired rows, and is no part of the proof.
	Highest *Position `json:"highest,omitempty"`
}

// Position is a value of a position column.
type Position struct {
	Column string `json:"column"`
	Value  int64  `json:"value"`
}

// Ledger is what is known of a table. It is stored as JSON.
type Ledger struct {
	System  string           `json:"system"` // system identifier: numbers mean nothing elsewhere
	Table   uint32           `json:"table"`  // its OID
	Slots   map[string]*Slot `json:"slots"`
	Leaves  map[uint32]Leaf  `json:"leaves"` // by OID
	Marks   []Mark           `json:"marks,omitempty"`
	Checked XID              `json:"checked,omitempty"` // when rows out of reach were last looked for
	Newest  XID              `json:"newest"`            // number of the last Begin
	Walked  XID              `json:"walked,omitempty"`  // what may go of the rows of transactions below it is gone
	Kept    []string         `json:"kept,omitempty"`    // why the last walk left rows that are proven; only compared
}

// Evidence is what was seen before a mark.
type Evidence struct {
	System  string
	Table   uint32
	At      time.Time           // the server's clock
	Slots   map[string]Sighting // by name
	Grounds map[string]string   // by slot
	Leaves  map[uint32]Leaf     // without From

	// Unverifiable is true for a slot whose publication could omit rows without a change of its ground.
	// What such a slot confirms proves nothing.
	Unverifiable map[string]bool
	// Above has, for each relay whose progress row takes the place of a slot, the position above which
	// that row covers only acknowledged rows.
	Above map[string]int64
}

// Same reports whether nothing in the publication or the table has changed between two looks at them.
func (e *Evidence) Same(other *Evidence) bool {
	return e.System == other.System && e.Table == other.Table && maps.Equal(e.Grounds, other.Grounds) && maps.Equal(e.Above, other.Above) &&
		maps.EqualFunc(e.Leaves, other.Leaves, func(a, b Leaf) bool { return a.Print == b.Print && a.Ground == b.Ground })
}

// maxRanges bounds the ledger. The oldest go first: their rows were deleted long ago, or are kept for good.
const maxRanges = 64

// Begin takes evidence in, and a transaction number that was given out after all of it was seen. It returns the slots of
// which a range ended because nothing proves that they are the ones that were seen before; a first sight is not counted.
func (l *Ledger) Begin(e *Evidence, fresh XID) (broken []string) {
	// Unwatched for so long, rows may have come out of reach and become young ones.
	stale := fresh < l.Newest || fresh-l.Newest > checkEvery
	if l.System != e.System || l.Table != e.Table || l.Slots == nil || stale {
		*l = Ledger{System: e.System, Table: e.Table, Slots: map[string]*Slot{}}
	}
	l.Newest = fresh
	// What is known of a slot that is not named any more would not stay true unwatched.
	maps.DeleteFunc(l.Slots, func(name string, _ *Slot) bool { _, named := e.Slots[name]; return !named })
	moved := l.begin(e.Leaves, fresh, e.At)
	for _, name := range slices.Sorted(maps.Keys(e.Slots)) {
		seen, ground := e.Slots[name], e.Grounds[name]
		s := l.Slots[name]
		if s != nil {
			s.labelRanges(e, name)
		}
		if s == nil {
			s = &Slot{}
			l.Slots[name] = s
		} else if seen.Continues(s.Last) && sameGround(ground, s.Ground) && !moved {
			s.Last = seen
			s.restrict(e, name)
			continue
		} else {
			broken = append(broken, name)
		}
		s.Last, s.Ground = seen, ground
		s.Ranges = slices.DeleteFunc(s.Ranges, func(r Range) bool { return r.From == r.To })
		s.Ranges = append(s.Ranges, Range{From: fresh + 1, To: fresh + 1, Since: e.At})
		s.Ranges = s.Ranges[max(0, len(s.Ranges)-maxRanges):]
		s.restrict(e, name)
	}
	return broken
}

// Interrupt ends a slot's range at the next Begin, whatever is seen then. It reports whether that changes the ledger.
func (l *Ledger) Interrupt(name string) bool {
	s := l.Slots[name]
	if s == nil || s.Last == (Sighting{}) {
		return false
	}
	s.Last = Sighting{}
	return true
}

// restrict limits what the slot's last range proves to what the evidence supports.
func (s *Slot) restrict(e *Evidence, name string) {
	last := &s.Ranges[len(s.Ranges)-1]
	if s.unverifiable = e.Unverifiable[name]; s.unverifiable {
		last.To = last.From
	}
	switch above, ok := e.Above[name]; {
	case !ok:
	case last.Above == nil || last.From == last.To:
		last.Above = &above
	case *last.Above != above: // what was proven under the old limit stays proven
		s.Ranges = append(s.Ranges, Range{From: last.To, To: last.To, Since: e.At, Above: &above})
		s.Ranges = s.Ranges[max(0, len(s.Ranges)-maxRanges):]
	}
}

// labelRanges sets Range.Above in a ledger from a release that did not store it. Only the source of the
// last range is known. If that is a progress row, the earlier ones may come from it too, and
// none proves more than that row does today.
func (s *Slot) labelRanges(e *Evidence, name string) {
	if !strings.HasPrefix(s.Ground, Polls) || len(s.Ranges) == 0 || s.Ranges[len(s.Ranges)-1].Above != nil {
		return
	}
	above, ok := e.Above[name]
	if !ok {
		above = math.MaxInt64
	}
	for i := range s.Ranges {
		s.Ranges[i].Above = &above
	}
}

// sameGround ignores spacing: a ledger of format 1 has an extra blank for each absent part.
func sameGround(a, b string) bool { return slices.Equal(strings.Fields(a), strings.Fields(b)) }

// begin takes the leaves in. On the very first evidence every range begins now, so that none of them needs a limit.
// It reports whether a leaf that was known may have had another name since: no range goes on over that, and what was
// confirmed before stays.
func (l *Ledger) begin(leaves map[uint32]Leaf, fresh XID, at time.Time) (moved bool) {
	first := l.Leaves == nil
	known := l.Leaves
	l.Leaves = make(map[uint32]Leaf, len(leaves))
	for oid, leaf := range leaves {
		before, seen := known[oid]
		switch {
		case first:
			leaf.From = 0
		case seen && before.Print == leaf.Print:
			leaf.From, leaf.Rewritten, leaf.Since = before.From, before.Rewritten, before.Since
			moved = moved || before.Ground != leaf.Ground
		case seen && before.attachment() == leaf.attachment():
			leaf.From, leaf.Rewritten = fresh+1, before.From == 0 || before.Rewritten
		case !seen && leaf.Creator != 0: // other transactions could only write to it as a partition
			leaf.From = fresh - XID(uint32(fresh)-leaf.Creator) + 1
		default:
			leaf.From = fresh + 1
		}
		if leaf.From != 0 && leaf.Since.IsZero() {
			leaf.Since = at
		}
		l.Leaves[oid] = leaf
	}
	return moved
}

// Finish notes that the readers of all slots have confirmed everything below horizon, which was taken at the time at,
// after Begin. The sightings are those that showed it; it returns the slots that cannot be shown to be the ones of Begin, and notes
// nothing then.
func (l *Ledger) Finish(seen map[string]Sighting, horizon XID, at time.Time, spacing time.Duration) (broken []string) {
	for _, name := range slices.Sorted(maps.Keys(seen)) {
		if s := l.Slots[name]; s == nil || !seen[name].Continues(s.Last) {
			broken = append(broken, name)
		}
	}
	if broken != nil {
		return broken
	}
	for name, sighting := range seen {
		s := l.Slots[name]
		s.Last = sighting
		if last := &s.Ranges[len(s.Ranges)-1]; !s.unverifiable {
			last.To = max(last.To, horizon)
		}
	}
	l.mark(Mark{At: at, To: horizon}, spacing)
	return nil
}

// mark adds a mark and drops the one before it if those around that are closer together than spacing, so that the newest
// is always there and the others are far enough apart.
func (l *Ledger) mark(m Mark, spacing time.Duration) {
	if n := len(l.Marks); n > 0 && !m.At.After(l.Marks[n-1].At) {
		// The server's clock went back: marks from its future are of no use for telling an age.
		l.Marks = slices.DeleteFunc(l.Marks, func(old Mark) bool { return !old.At.Before(m.At) })
	}
	if n := len(l.Marks); n >= 2 && m.At.Sub(l.Marks[n-2].At) < spacing {
		l.Marks = l.Marks[:n-1]
	}
	l.Marks = append(l.Marks, m)
}

// EndedBefore returns the number below which all transactions had ended at a time: their rows are at least as old. It is 0 if no
// mark reaches back so far. Older marks go, because time does not go back.
func (l *Ledger) EndedBefore(at time.Time) XID {
	i := len(l.Marks) - 1
	for i >= 0 && l.Marks[i].At.After(at) {
		i--
	}
	if i < 0 {
		return 0
	}
	l.Marks = slices.Delete(l.Marks, 0, i)
	return l.Marks[0].To
}

// HighestBefore returns a bound on a column's values in the rows of the transactions below to, if a mark has one.
func (l *Ledger) HighestBefore(to XID, column string) (highest int64, known bool) {
	for _, m := range l.Marks {
		if m.To >= to && m.Highest != nil && m.Highest.Column == column {
			return m.Highest.Value, true
		}
	}
	return 0, false
}

// Confirmed returns the transaction ID that all relays had passed at the newest mark, or 0.
func (l *Ledger) Confirmed() XID {
	if len(l.Marks) == 0 {
		return 0
	}
	return l.Marks[len(l.Marks)-1].To
}

// Since returns a time that every gap in the proof precedes: normally, when the newest range of a slot began,
// or when a leaf was last found to be new or rewritten.
func (l *Ledger) Since() (latest time.Time) {
	for _, s := range l.Slots {
		if t := s.Ranges[len(s.Ranges)-1].Since; t.After(latest) {
			latest = t
		}
		if n := len(l.Marks); s.unverifiable && n > 0 && l.Marks[n-1].At.After(latest) {
			latest = l.Marks[n-1].At
		}
	}
	for _, leaf := range l.Leaves {
		if leaf.Since.After(latest) {
			latest = leaf.Since
		}
	}
	return latest
}

// BegunBefore returns the number below which every transaction had begun at a time, as far as ranges, leaves and marks tell; 0 if
// all of them are younger.
func (l *Ledger) BegunBefore(at time.Time) (highest XID) {
	for _, m := range l.Marks {
		if !m.At.After(at) {
			highest = max(highest, m.To)
		}
	}
	for _, s := range l.Slots {
		for _, r := range s.Ranges {
			if !r.Since.After(at) {
				highest = max(highest, r.From)
			}
		}
	}
	for _, leaf := range l.Leaves {
		if !leaf.Since.IsZero() && !leaf.Since.After(at) {
			highest = max(highest, leaf.From)
		}
	}
	return highest
}
