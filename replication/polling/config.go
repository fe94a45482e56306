// Package polling reads outbox tables by SELECT, for databases without a replication
// slot. It hands committed rows on in the order of a column that the INSERT itself
// draws from a sequence, which is the order per key if the writers of a key wait for
// each other before they insert.
//
// One row of a table keeps how far the relay is, the numbers below that may still
// come, and the lease of the one relay that leads. One statement marks, renews the
// lease and reads, so that a row is sent only after the commit of a transaction that
// saw it is on disk. Nothing else is stored, and the outbox is only read.
//
// The invariants, each of which loses or inverts events if it is broken:
//
//  1. All up to the row's done that lies in no gap is acknowledged.
//  2. Late and new rows come from one snapshot, in the order of their positions.
//  3. A row is handed on only after the synchronous commit of the transaction that read it.
//  4. What this process remembers counts only while owner and version are as it left them.
//  5. A gap goes only when everybody who held the table's lock after it was seen is
//     gone, and a later read did not show its rows.
package polling

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
)

// Config is what a Source needs to know.
type Config struct {
	// Dial opens an ordinary connection. It may lead through a pooler in transaction
	// mode, so no setting of the session may be relied on.
	Dial func(context.Context) (*pgx.Conn, error)

	Name     string              // slot.name: names the rows of the progress table
	Owner    string              // names this process, and no other, to those that wait for its lease
	Tables   *replication.Filter // which tables are outbox tables
	Progress replication.Name    // progress.table
	Position string              // table.field.position

	Before    bool                  // snapshot.mode initial: send the rows from before the set-up first
	Selection replication.Selection // which of them

	Lease time.Duration // lease.duration: how long the others wait for a relay that is gone
	Pause time.Duration // poll.interval.ms: longest time between two looks at an idle table

	// Zero, but in tests, for what is good for everybody.
	Batch     int           // rows of one SELECT; 1000
	BatchSize int           // bytes of them that are kept; 2 MiB
	Recheck   time.Duration // between two looks at what no row tells; 10 s
}

const (
	// firstPause is how long to wait for a row after the last one; the pause then
	// grows by a quarter each time.
	firstPause = 2 * time.Millisecond
	// tickEvery is how often the Handler is told that time passes.
	tickEvery = 200 * time.Millisecond
	// writeAfter is how long an acknowledgement may wait to be written, where no read
	// takes it along: it bounds what is sent again after a crash.
	writeAfter = 500 * time.Millisecond
	// gapEvery is how often those who may still fill a gap are looked for.
	gapEvery = 100 * time.Millisecond
	// askTimeout bounds each question to a server that may be gone.
	askTimeout = 30 * time.Second
)

// fill puts the progress table's name into a statement.
func (c *Config) fill(sql string) string {
	return strings.ReplaceAll(sql, "$progress", c.Progress.SQL())
}

// Reporter is told what happens, from the Source's goroutine.
type Reporter interface {
	// WaitingForLease: another relay leads. Called at each attempt.
	WaitingForLease(owner string, left time.Duration)
	// TookOver: the lease of a relay that did not give it back has ended.
	TookOver(owner string)
	// Vanished: numbers were drawn by transactions that have left no row, and no row at
	// all has come meanwhile. They were rolled back, or the application deletes its
	// events in the transaction that writes them, so that nobody can ever read them.
	Vanished(table string, numbers int64)
	// NumberedAnew: the table was emptied and its sequence set back from a number, so that all of its
	// rows count as new.
	NumberedAnew(table string, from int64)
	// SnapshotBegins: the rows that the table held when it was set up are relayed first.
	SnapshotBegins(table string)
	// WaitingToLeave: a change of the mode waits for transactions that write to the outbox.
	WaitingToLeave(transactions int)
}
