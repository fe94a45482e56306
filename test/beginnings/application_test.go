package beginnings_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
)

// application is the state of a round's writers. A transaction that stays open has a key of its own, so the events of each
// key commit in the order of their numbers, as they do if writers lock their aggregate.
type application struct {
	open       []openTransaction // the oldest first
	trickles   bool
	trickledAt time.Time
}

type openTransaction struct {
	conn  *pgx.Conn
	event *event // nil if it only holds a lock
}

// transaction describes one event, and what its writer does with it.
type transaction struct {
	key       key
	deletes   bool
	rollsBack bool
	padding   int // bytes
}

// key is the name of an aggregate within its table.
type key string

const (
	deletedKey key = "deleted"
	mixedKey   key = "mixed"
	lastKey    key = "last"
)

func keptKey(n int) key { return key(fmt.Sprint("kept-", n%3)) }

func transactionsOf(writes beginnings.Writes) (all []transaction) {
	for n := range writes.Count {
		kept, deleted := transaction{key: keptKey(n)}, transaction{key: deletedKey, deletes: true}
		all = append(all, map[beginnings.Pattern][]transaction{
			beginnings.Keep:            {kept},
			beginnings.Delete:          {deleted},
			beginnings.KeepAndRollBack: {kept, {key: keptKey(n), rollsBack: true}},
			beginnings.KeepAndDelete:   {kept, deleted},
			beginnings.MixInOneKey:     {{key: mixedKey, deletes: true}, {key: mixedKey}},
		}[writes.Pattern]...)
	}
	return all
}

// write does nothing if the setup has not created the table yet, which can be so in an interruption.
func (r *round) write(writes beginnings.Writes) {
	if writes.Count > 0 && slices.Contains(r.database.tables, writes.Table) {
		r.commit(writes.Table, transactionsOf(writes))
	}
}

// commit runs transactions one after another. It looks at the slot beforehand, so the ledger never demands too much.
func (r *round) commit(table beginnings.Table, transactions []transaction) {
	published, slot := r.database.published(table), r.slotHasExisted()
	var script strings.Builder
	first := len(r.ledger.events)
	for _, tx := range transactions {
		e := r.newEvent(table, tx)
		e.inSlot = published && slot
		ending := "ROLLBACK;"
		if !tx.rollsBack {
			ending = "COMMIT;"
			r.ledger.commit(e)
		}
		script.WriteString(beginSQL(e, tx) + ending)
	}
	r.database.exec(script.String())
	r.noteCommitted(table, r.ledger.events[first:]...)
	r.note("wrote events up to %d in %s; published: %t, slot: %t", len(r.ledger.events), table, published, slot)
}

// noteCommitted looks at the slot after a commit, when it shows whether the slot can have the events at all.
func (r *round) noteCommitted(table beginnings.Table, events ...*event) {
	possible := r.database.published(table) && (r.ledger.sawSlot || r.database.slot().begun)
	for _, e := range events {
		e.mayBeInSlot = e.inSlot || possible
	}
}

// slotHasExisted stays true if a relay drops its slot, which must not lose an event either.
func (r *round) slotHasExisted() bool {
	r.ledger.sawSlot = r.ledger.sawSlot || r.database.slot().complete
	return r.ledger.sawSlot
}

func (r *round) newEvent(table beginnings.Table, tx transaction) *event {
	e := &event{
		table:         table,
		key:           fmt.Sprintf("%s/%s", table, tx.key),
		aggregateType: keptType,
		deleted:       tx.deletes,
		tracked:       r.plan.Source != beginnings.Streaming && slices.Contains(r.operator.setUp, table),
	}
	if tx.key == deletedKey {
		e.aggregateType = deletedType
	}
	if table == beginnings.Joining && r.operator.joinPending {
		e.unlisted = r.plan.Join.Listed && r.plan.AllTables
		e.recovered = r.plan.Source == beginnings.Recovering
		e.unnumbered = e.recovered && r.plan.Join.Layout != beginnings.Positioned
	}
	r.ledger.add(e)
	return e
}

// beginSQL returns a transaction's statements, without its end.
func beginSQL(e *event, tx transaction) string {
	sql := fmt.Sprintf(`BEGIN; INSERT INTO %s (id, aggregatetype, aggregateid, type, payload) VALUES ('%s', '%s', '%s', 'changed' || repeat('.', %d), '%d');`,
		outbox(e.table), e.id(), e.aggregateType, e.key, tx.padding, e.number)
	if tx.deletes {
		sql += fmt.Sprintf(`DELETE FROM %s WHERE id = '%s';`, outbox(e.table), e.id())
	}
	return sql
}

// begin leaves a transaction open.
func (r *round) begin(step beginnings.Step) {
	table := step.Writes.Table
	open := openTransaction{conn: r.database.connect()}
	sql := `BEGIN; LOCK TABLE ` + outbox(table) + ` IN ROW EXCLUSIVE MODE`
	if step.Action == beginnings.Begin {
		tx := transaction{key: key(fmt.Sprint("open-", len(r.ledger.events))), deletes: step.Writes.Pattern == beginnings.Delete}
		open.event = r.newEvent(table, tx)
		open.event.inSlot = r.database.published(table) // endOldest adds the condition about the slot
		sql = beginSQL(open.event, tx)
	}
	r.application.open = append(r.application.open, open)
	r.database.execOn(open.conn, sql)
}

// endOldest does nothing if the transaction has had to end earlier.
func (r *round) endOldest(action beginnings.Action) {
	if len(r.application.open) == 0 {
		return
	}
	oldest := r.application.open[0]
	if action == beginnings.Commit {
		slot := r.slotHasExisted()
		r.database.execOn(oldest.conn, `COMMIT`)
		if e := oldest.event; e != nil {
			e.inSlot = e.inSlot && slot
			r.ledger.commit(e)
			r.noteCommitted(e.table, e)
			r.note("committed event %d; slot: %t", e.number, slot)
		}
	} else {
		r.database.execOn(oldest.conn, `ROLLBACK`)
	}
	closeConn(oldest.conn)
	r.application.open = r.application.open[1:]
}

// commitAll ends the open transactions for a step that must wait for them.
func (r *round) commitAll() {
	for len(r.application.open) > 0 {
		r.endOldest(beginnings.Commit)
	}
}

// delaysSlot reports whether an open transaction has written, so that PostgreSQL cannot complete a new slot.
func (a *application) delaysSlot() bool {
	return slices.ContainsFunc(a.open, func(open openTransaction) bool { return open.event != nil })
}

// avoidUndecodableSlot precedes the application's DDL. PostgreSQL overlooks DDL that commits while a new slot waits for
// one transaction and a later one is open too, and then cannot decode that slot: "could not map filenode to relation OID".
func (r *round) avoidUndecodableSlot() {
	if len(r.application.open) > 1 {
		r.commitAll()
	}
}

// close abandons the open transactions.
func (a *application) close() {
	for _, open := range a.open {
		closeConn(open.conn)
	}
	a.open = nil
}

const trickleInterval = 100 * time.Millisecond

// trickle writes events while the programs work, so that they also fall between the durable steps.
func (r *round) trickle() {
	a := &r.application
	if !a.trickles || time.Since(a.trickledAt) < trickleInterval {
		return
	}
	writes := beginnings.Writes{Table: beginnings.First, Pattern: beginnings.Keep, Count: 1}
	if r.plan.Deletes {
		writes.Pattern = beginnings.KeepAndDelete
	}
	r.write(writes)
	a.trickledAt = time.Now()
}

// createJoiningTable gives a large table 9 MB of rows, each just too short to be compressed.
func (r *round) createJoiningTable() {
	r.avoidUndecodableSlot()
	r.database.createTable(beginnings.Joining, r.plan.Join.Layout)
	r.operator.joinPending = true
	if r.plan.Join.Large {
		r.commit(beginnings.Joining, slices.Repeat([]transaction{{key: keptKey(0), padding: 1850}}, 4400))
	}
}

func (r *round) createSlot() {
	if r.application.delaysSlot() {
		r.commitAll()
	}
	r.database.createSlot()
}
