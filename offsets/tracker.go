// Package offsets decides which WAL position may be confirmed to PostgreSQL:
// the end of the longest run of transactions, in commit order, whose every
// record the broker has acknowledged. It is pure logic: no I/O, no clock, no
// goroutine.
//
// It is not meant for applications, which embed the relay with package outboxrelay. Its names
// can change in any release.
package offsets

import (
	"cmp"
	"fmt"
	"slices"
)

// Tracker follows transactions from Begin to their last acknowledgement.
//
// The caller reports the stream in the order in which it arrives (Begin, Add,
// Commit, Pass) and acknowledgements in any order, also for the transaction that
// is still open. Confirmed then never passes a transaction with a record that is
// not acknowledged, and never stands still because of one that has none.
//
// No event costs more than a binary search. Memory is proportional to the closed
// transactions that still wait for an acknowledgement: one that is complete
// hands its end to the one before it and is forgotten, so a single slow
// partition does not make the tracker remember everything sent since.
//
// A Tracker is not safe for concurrent use: the caller locks. Calls that cannot
// happen in a correct program (an acknowledgement of an unknown transaction, a
// Commit without Begin) panic, because confirming a guessed position loses data.
type Tracker struct {
	confirmed uint64 // what Confirmed answers
	last      uint64 // highest end or passed LSN so far, confirmed or not
	begun     uint64 // number of the newest transaction

	transactions []transaction // by their numbers, with some that are complete; the last may be open
	oldest       int           // index of the first that is not complete
	complete     int           // how many are
	unacked      int           // records
}

type transaction struct {
	num     uint64
	end     uint64 // confirmed when this and everything older is complete; 0 while it is open
	pending int    // records that are not acknowledged
}

func (x *transaction) complete() bool { return x.pending == 0 && x.end != 0 }

// New returns a Tracker that has confirmed start: the slot's
// confirmed_flush_lsn, so that the first status message never moves it back.
func New(start uint64) *Tracker {
	return &Tracker{confirmed: start, last: start}
}

// Begin opens the next transaction and returns its number. Numbers rise by one
// from 1; they have no meaning outside this Tracker.
func (t *Tracker) Begin() uint64 {
	if t.Open() {
		panic(fmt.Sprintf("offsets: Begin while transaction %d is open", t.begun))
	}
	t.begun++
	t.transactions = append(t.transactions, transaction{num: t.begun})
	return t.begun
}

// Add says that n more records belong to the open transaction. It must come
// before the first of them can be acknowledged.
func (t *Tracker) Add(n int) {
	if !t.Open() || n < 0 {
		panic(fmt.Sprintf("offsets: Add(%d) with open=%v after transaction %d", n, t.Open(), t.begun))
	}
	t.newest().pending += n
	t.unacked += n
}

// Commit closes the open transaction at end, the LSN behind its commit record
// (TransactionEndLSN). A transaction without records, or with all of them
// acknowledged, is complete at once, behind those before it.
func (t *Tracker) Commit(end uint64) {
	if !t.Open() {
		panic(fmt.Sprintf("offsets: Commit(%X) without Begin after transaction %d", end, t.begun))
	}
	if end < t.last {
		panic(fmt.Sprintf("offsets: transaction %d ends at %X, before %X", t.begun, end, t.last))
	}
	t.last = end
	t.newest().end = end
	t.settle(t.newest())
}

// Pass reports the WAL end of a keepalive: everything before lsn has been
// received, so it may be confirmed as soon as all of that is acknowledged. It is
// ignored while a transaction is open, and when it is not news.
func (t *Tracker) Pass(lsn uint64) {
	if t.Open() || lsn <= t.last {
		return
	}
	t.last = lsn
	if newest := t.newest(); newest != nil {
		newest.end = lsn
	} else {
		t.confirmed = lsn
	}
}

// newest is the last transaction, or nil if all are complete.
func (t *Tracker) newest() *transaction {
	if len(t.transactions) == 0 {
		return nil
	}
	return &t.transactions[len(t.transactions)-1]
}

// Ack reports that the broker has acknowledged n more records of the
// transaction with the number txn.
func (t *Tracker) Ack(txn uint64, n int) {
	if n <= 0 {
		panic(fmt.Sprintf("offsets: Ack(%d, %d): nothing acknowledged", txn, n))
	}
	x := t.find(txn)
	if x == nil || x.complete() {
		panic(fmt.Sprintf("offsets: Ack(%d, %d) of an unknown or complete transaction", txn, n))
	}
	if n > x.pending {
		panic(fmt.Sprintf("offsets: Ack(%d, %d) with %d records unacknowledged", txn, n, x.pending))
	}
	x.pending -= n
	t.unacked -= n
	t.settle(x)
}

// find returns a transaction, or nil. Numbers rise by one or more, so it stands no farther
// behind the first than its number, which most often is its very place.
func (t *Tracker) find(num uint64) *transaction {
	all := t.transactions
	if len(all) == 0 || num < all[0].num {
		return nil
	}
	most := min(num-all[0].num, uint64(len(all)-1))
	if all[most].num == num {
		return &all[most]
	}
	i, ok := slices.BinarySearchFunc(all[:most], num, func(x transaction, num uint64) int { return cmp.Compare(x.num, num) })
	if !ok {
		return nil
	}
	return &all[i]
}

// settle is called when a transaction has changed. It confirms what is complete from the
// oldest on, and forgets complete transactions when they are the greater part.
func (t *Tracker) settle(changed *transaction) {
	if !changed.complete() {
		return
	}
	t.complete++
	all := t.transactions
	for t.oldest < len(all) && all[t.oldest].complete() {
		t.confirmed = all[t.oldest].end
		t.oldest++
	}
	if 2*t.complete <= len(all) {
		return
	}
	kept := all[:0]
	for _, x := range all[t.oldest:] {
		if x.complete() {
			kept[len(kept)-1].end = x.end
		} else {
			kept = append(kept, x)
		}
	}
	t.transactions, t.oldest, t.complete = kept, 0, 0
}

// Confirmed returns the LSN that may be confirmed now. It never falls.
func (t *Tracker) Confirmed() uint64 { return t.confirmed }

// Unacked returns how many records were added and not acknowledged yet.
func (t *Tracker) Unacked() int { return t.unacked }

// Open reports whether a transaction is open.
func (t *Tracker) Open() bool { return len(t.transactions) > 0 && t.newest().end == 0 }

// Oldest returns the number of the oldest transaction that has unacknowledged
// records; ok is false if there is none.
func (t *Tracker) Oldest() (txn uint64, ok bool) {
	if t.oldest == len(t.transactions) || t.transactions[t.oldest].pending == 0 {
		return 0, false
	}
	return t.transactions[t.oldest].num, true
}
