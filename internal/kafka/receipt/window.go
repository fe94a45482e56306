package receipt

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/outbox-relay/outbox-relay/router"
)

// Window is the Matcher for polling, which replays events in another order: a late row precedes
// rows that are already delivered. It holds the newest fingerprints, and a miss does not end skipping.
//
// A missed event may be older than delivered events of its key: the stream may have bypassed it,
// or its receipt may be gone. It then reopens the key, whose later events are sent again. Any other
// missed row committed after the delivered rows that follow it, so their order is right.
type Window struct {
	hasher *Hasher
	size   int

	listings []listing        // by fingerprint, and the newest first
	streamed bool             // some listing is of a streamed event
	floors   map[uint64]Place // by numbering: the end of the oldest receipt of polled events
	ends     map[int64]Place  // by offset: the end of each receipt

	reopened map[uint64][]loggedReopening // by key
	added    int                          // reopenings of this session
}

// listing is a fingerprint in a receipt. Each accounts for one event.
type listing struct {
	fingerprint Fingerprint
	offset      int64
	used        bool
}

func (l listing) compare(f Fingerprint) int { return bytes.Compare(l.fingerprint[:], f[:]) }

type loggedReopening struct {
	Reopening
	offset int64
}

// thisSession is later than any offset of the log.
const thisSession = math.MaxInt64

// LoadWindow reads the log's newest fingerprints, at least size of them if there are as many.
func LoadWindow(ctx context.Context, log Log, hasher *Hasher, size int) (*Window, error) {
	w := &Window{hasher: hasher, size: size, floors: map[uint64]Place{}, ends: map[int64]Place{}, reopened: map[uint64][]loggedReopening{}}
	for from, to := range log.backward {
		newest, err := w.readNewest(ctx, log, from, to)
		if err != nil {
			return nil, err
		}
		for _, r := range slices.Backward(newest) {
			w.add(r)
		}
		if len(w.listings) >= size {
			break
		}
	}
	slices.SortFunc(w.listings, func(a, b listing) int { return cmp.Or(a.compare(b.fingerprint), cmp.Compare(b.offset, a.offset)) })
	return w, nil
}

type loggedReceipt struct {
	Receipt
	offset int64
}

// readNewest returns the fewest receipts at the end of [from, to) that fill the window. It also
// loads the reopenings of that range.
func (w *Window) readNewest(ctx context.Context, log Log, from, to int64) (newest []loggedReceipt, err error) {
	listed := len(w.listings)
	err = log.Read(ctx, from, to, func(offset int64, value []byte) error {
		for _, o := range decodeReopenings(value) {
			w.reopened[o.key] = append(w.reopened[o.key], loggedReopening{o, offset})
		}
		var r Receipt
		if !r.decode(value) {
			return nil
		}
		newest = append(newest, loggedReceipt{r, offset})
		listed += len(r.Fingerprints)
		for listed-len(newest[0].Fingerprints) >= w.size {
			listed -= len(newest[0].Fingerprints)
			newest[0] = loggedReceipt{}
			newest = newest[1:]
		}
		return nil
	})
	return newest, err
}

// add takes the receipts from the newest to the oldest.
func (w *Window) add(r loggedReceipt) {
	w.ends[r.offset] = r.Last
	if r.Last.polled() {
		w.floors[r.Last.Row] = r.Last
	} else {
		w.streamed = true
	}
	for _, f := range r.Fingerprints {
		w.listings = append(w.listings, listing{fingerprint: f, offset: r.offset})
	}
}

// Match implements Matcher.
func (w *Window) Match(_ context.Context, e *Event, f Fingerprint) (Verdict, error) {
	if len(w.listings) == 0 {
		return Verdict{}, nil
	}
	offset, found := w.use(e, f)
	if !found && e.hasContent() {
		offset, found = w.use(e, w.hasher.sumEncoded(e))
	}
	switch {
	case found && !w.overtaken(e, offset):
		return Verdict{Delivered: true}, nil
	case e.Record.Key == nil && e.Record.Partition == router.ByKey, e.Position <= e.SharedUpTo: // it has no order
		return Verdict{}, nil
	case found || w.mayPrecedeWindow(e):
		return Verdict{Reopening: w.reopen(e.reopening(true))}, nil
	case w.streamed && e.Bypassed:
		return Verdict{Reopening: w.reopen(e.reopening(false))}, nil
	}
	return Verdict{}, nil
}

// use returns the offset of the newest receipt that still lists f, and dates from the event's numbering.
func (w *Window) use(e *Event, f Fingerprint) (offset int64, found bool) {
	i, _ := slices.BinarySearchFunc(w.listings, f, listing.compare)
	for ; i < len(w.listings) && w.listings[i].fingerprint == f; i++ {
		if l := &w.listings[i]; !l.used && e.numberedLike(w.ends[l.offset]) {
			l.used = true
			return l.offset, true
		}
	}
	return 0, false
}

// numberedLike reports whether a receipt is of a polled event's table, since the last reset of its positions.
func (e *Event) numberedLike(end Place) bool {
	switch {
	case !end.polled():
		return end.LSN >= max(e.FirstLSN, e.Renumbered)
	case end.Row == unknownNumbering:
		return e.Renumbered == 0
	}
	return end.Row == e.Row
}

// mayPrecedeWindow reports whether the event may have been polled before its table's oldest receipt.
func (w *Window) mayPrecedeWindow(e *Event) bool {
	floor, known := w.floors[e.Row]
	if !known {
		floor, known = w.floors[unknownNumbering]
	}
	return known && e.Position <= floor.Position
}

// overtaken reports whether an older event of the same key may have been sent after the receipt at offset.
func (w *Window) overtaken(e *Event, offset int64) bool {
	cancels := func(o loggedReopening) bool {
		return o.offset > offset && o.position < e.Position && (o.polledToo || !w.ends[offset].polled())
	}
	return len(w.reopened) > 0 && (slices.ContainsFunc(w.reopened[e.orderKey()], cancels) || slices.ContainsFunc(w.reopened[e.everyKey()], cancels))
}

// ReopenTable must be called for each row of a snapshot. Such a row has no receipt, and is older than all polled rows of its
// table, so those must follow it again. The result is that of reopen.
func (w *Window) ReopenTable(at Place) *Reopening {
	if len(w.listings) == 0 {
		return nil
	}
	return w.reopen(Reopening{key: at.everyKey(), polledToo: true})
}

// reopen returns what must be committed with the event, or nil if this session has recorded it before.
func (w *Window) reopen(o Reopening) *Reopening {
	if slices.ContainsFunc(w.reopened[o.key], func(earlier loggedReopening) bool {
		return earlier.offset == thisSession && earlier.position <= o.position && (earlier.polledToo || !o.polledToo)
	}) {
		return nil
	}
	w.reopened[o.key] = append(w.reopened[o.key], loggedReopening{o, thisSession})
	if w.added++; w.added >= w.size {
		// This bounds the memory. A successor's window will hold none of these receipts either.
		*w = Window{}
	}
	return new(o)
}
