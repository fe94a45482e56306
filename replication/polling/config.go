// Package polling reads outbox tables by SELECT, for databases without a replication
// slot. It hands committed rows on in the order of a column that the INSERT itself
// draws from a sequence, which is the order per key if the writers of a key wait for
// each other before they insert.
//
// It is not meant for applications, which embed the relay with package outboxrelay.
//
// One row of the progress table stores the acknowledged position, the gaps below it and
// the leader's lease. The outbox itself is only read. The same row serves as the checkpoint
// from which a relay that streams the WAL recovers a lost slot.
//
// Breaking any of these invariants loses or reorders events:
//
//  1. Every row that the stored cursor covers is acknowledged.
//  2. Rows from gaps and new rows come from one snapshot, in the order of their positions.
//  3. A row is sent only after the synchronous commit of the transaction that read it.
//  4. In-memory state counts only while the row's owner and version are unchanged.
//  5. A gap closes only after every transaction that could hold its positions has ended, and
//     a later read found it empty. Even then, it is watched for late rows.
//  6. A batch is sent only if its transaction found the table's definition and numbering unchanged.
package polling

import (
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Config is what a Source needs to know. The checkpoint shares the type, which has these fields:
//
//	// Dial opens an ordinary connection, which may lead through a pooler in transaction mode.
//	Dial func(context.Context) (*pgx.Conn, error)
//
//	Name     string              // slot.name: names the rows of the progress table
//	Owner    string              // names this process, and no other, to those that wait for its lease
//	Tables   *replication.Filter // which tables are outbox tables
//	Progress replication.Name    // progress.table
//	Position string              // table.field.position
//
//	Before    bool                  // snapshot.mode initial: first send the rows from before the setup
//	Selection replication.Selection // which of those rows
//
//	Lease time.Duration // lease.duration: how long the others wait for a relay that is gone
//	Pause time.Duration // poll.interval.ms: the longest time between two reads of an idle table
//
//	Recover      bool           // slot.recover: keep the progress row usable as a checkpoint
//	EventColumns []string       // the id, key and payload columns, which identify a row; all columns if empty
//	Log          zerolog.Logger // receives what Reporter has no method for; the zero value discards it
//
//	// Only tests change these from zero, which selects the default.
//	Batch     int           // the rows of one SELECT; 1000
//	BatchSize int           // the bytes of them that are kept; 2 MiB
//	Recheck   time.Duration // the time between two checks of the catalog; 10 s
//
// Its method Delivered() string returns an SQL condition that holds for a delivered row of an outbox table,
// and for every row of a table that is not polled.
type Config = progress.Config

const (
	// firstPause is the pause after a read that found rows. It batches events that arrive steadily,
	// because PostgreSQL's cost is mostly per read. While no row arrives, it grows by a quarter each time.
	firstPause = 14 * time.Millisecond
	// tickEvery is how often the Handler is told that time passes.
	tickEvery = 200 * time.Millisecond
	// writeAfter is how long an acknowledgement may wait to be written, where no read
	// takes it along: it bounds what is sent again after a crash.
	writeAfter = 500 * time.Millisecond
)

// Reporter is told what happens, from the Source's goroutine.
type Reporter interface {
	// WaitingForLease: another relay leads. Called at each attempt.
	WaitingForLease(owner string, left time.Duration)
	// TookOver: the lease of a relay that did not give it back has ended.
	TookOver(owner string)
	// Vanished: this many events were probably deleted before they could be read.
	Vanished(table string, numbers int64)
	// NumberedAnew: positions up to from were reused, and the rows that now have them are sent.
	NumberedAnew(table string, from int64)
	// SnapshotBegins: the rows that the table held when it was set up are relayed first.
	SnapshotBegins(table string)
	// WaitingToLeave: a change of the mode waits for transactions that write to the outbox.
	WaitingToLeave(transactions int)
}
