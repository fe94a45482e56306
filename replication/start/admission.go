package start

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// Admission decides which tables a running stream may send, and records those that it accepts. Only the relay that
// holds the slot may do that: another one may list a table whose rows the leader passes over. It is safe for concurrent use.
type Admission struct {
	cfg *Config
	// accepted is replaced as a whole. It is nil, and every table passes, until the record could be read.
	accepted atomic.Pointer[tableSet]
	atStart  tableSet // the first value of accepted
	choice   atomic.Pointer[error]
	due      atomic.Pointer[[]uint32]
	// departed has the OIDs of the tables that are no longer published outboxes. Their events pass, but they are not
	// accepted, so the relay asks about their rows if they return.
	departed sync.Map
	stored   atomic.Bool // the record needs no write

	reviewing sync.Mutex // guards the rest
	lacking   map[uint32]lackingRows
	writers   map[uint32]*cursor.WriterWait
}

type tableSet map[uint32]bool

// beginAdmission must precede the stream's claim, which overwrites the evidence of a switch from polling.
func beginAdmission(ctx context.Context, conn *pgx.Conn, cfg *Config, f *Facts) (*Admission, error) {
	a := &Admission{cfg: cfg, lacking: make(map[uint32]lackingRows), writers: make(map[uint32]*cursor.WriterWait)}
	if cfg.Progress == (dbstate.Name{}) || cfg.SlotIsTemporary || f.Standby {
		a.stored.Store(true) // there is no record
		return a, nil
	}
	if !f.record.Writable {
		return a, nil
	}
	a.atStart = a.recorded(f, &f.record)
	return a, a.publish(ctx, conn, f, &f.record, a.atStart)
}

// Joined reports that a table was not accepted when the stream began.
func (a *Admission) Joined(table uint32) bool { return a.atStart != nil && !a.atStart[table] }

// Accepts reports whether a table's events may be sent. If not, a Review may change that.
func (a *Admission) Accepts(table uint32) bool { return a.Reviewed(table) || a.cfg.skipsRows() }

// Reviewed reports whether a table's events may be sent whatever snapshot.mode says.
func (a *Admission) Reviewed(table uint32) bool {
	accepted := a.accepted.Load()
	_, departed := a.departed.Load(table)
	return accepted == nil || (*accepted)[table] || departed
}

// NeedsReview reports whether a Review could change anything, if the catalog has these tables.
func (a *Admission) NeedsReview(tables []Table) bool {
	accepted := a.accepted.Load()
	isUnknown := func(table uint32) bool { return !(*accepted)[table] }
	isNew := func(t Table) bool {
		return accepted != nil && t.Chosen && t.logged() && t.Published && (isUnknown(t.OID) || slices.ContainsFunc(t.Parts, isUnknown))
	}
	return !a.stored.Load() || a.Choice() != nil || slices.ContainsFunc(tables, isNew)
}

// Choice returns the question about the tables whose rows the slot lacks, or nil.
func (a *Admission) Choice() error {
	if choice := a.choice.Load(); choice != nil {
		return *choice
	}
	return nil
}

// Due returns those tables if a new start would send their rows, and otherwise nil. The writers
// that were open when such a table was published have ended.
func (a *Admission) Due() []uint32 {
	if due := a.due.Load(); due != nil {
		return *due
	}
	return nil
}

// Review accepts the tables that it can. streamed is a table at whose row the stream waits, or 0. Only that table is then searched.
// If it is no longer a published outbox, as after it was dropped, it has no rows to ask about.
func (a *Admission) Review(ctx context.Context, conn *pgx.Conn, streamed uint32) error {
	a.reviewing.Lock()
	defer a.reviewing.Unlock()
	if streamed != 0 && a.Accepts(streamed) {
		return nil
	}
	f, err := readFacts(ctx, conn, a.cfg, pgsession.NoTimeout, (*Facts).readSlots)
	if err != nil {
		return err
	}
	// Without the record, a table is still accepted if the slot holds its rows.
	record, err := a.cfg.store().LoadSlotRecord(ctx, conn)
	if err != nil && !pgsession.IsLockTimeout(err) {
		return err
	}
	if !record.Writable && a.accepted.Load() == nil {
		return nil
	}
	accepted := a.recorded(f, &record)
	undecided := slices.DeleteFunc(f.published(), func(t Table) bool { return accepted[t.OID] })
	if streamed != 0 && !accepted[streamed] && !slices.Contains(oidsOf(undecided), streamed) {
		a.departed.Store(streamed, true)
	} else {
		err = a.search(ctx, conn, f, undecided, streamed, accepted)
	}
	a.ask(f, undecided, accepted, &record)
	if pgsession.IsLockTimeout(err) { // a locked table must not hold up the others
		err = nil
	}
	return errors.Join(err, a.publish(ctx, conn, f, &record, accepted))
}

// recorded returns the tables that are accepted without a search.
func (a *Admission) recorded(f *Facts, record *progress.SlotRecord) tableSet {
	accepted := make(tableSet)
	before := a.accepted.Load()
	if before != nil {
		maps.Copy(accepted, *before)
	}
	for _, t := range f.outboxes() {
		unasked := a.cfg.skipsRows() || (before == nil && record.Tables.Presumes(t.OID))
		accepted[t.OID] = accepted[t.OID] || record.Tables.Has(t.OID, a.cfg.polls()) || (unasked && t.Published)
	}
	return accepted
}

// writersGrace is how long the stream waits for the writers of a new table. After that, it withholds the table until they have ended.
const writersGrace = time.Second

// search adds to accepted those tables of which the slot holds every row. It first lets their open writers
// end, because a row that was inserted before its table was published is neither visible yet, nor in the slot.
func (a *Admission) search(ctx context.Context, conn *pgx.Conn, f *Facts, tables []Table, streamed uint32, accepted tableSet) error {
	var grace time.Duration
	if streamed != 0 {
		grace = writersGrace
	}
	var due []Table
	for _, t := range tables {
		if searched := a.lacking[t.OID].tables; searched != nil && isHidden(searched[0]) && !isHidden(t) {
			delete(a.lacking, t.OID)
		}
		if a.lacking[t.OID].tables != nil || (streamed != 0 && t.OID != streamed) {
			continue
		}
		ended, err := a.writersEnded(ctx, conn, f, t.OID, grace)
		if err != nil {
			return err
		}
		if ended {
			due = append(due, t)
		}
	}
	if len(due) == 0 {
		return nil
	}
	lacking, err := findLacking(ctx, conn, a.cfg, f.Slot, due)
	if err != nil {
		return err
	}
	for _, t := range due {
		if slices.Contains(oidsOf(lacking.tables), t.OID) {
			a.lacking[t.OID] = lackingRows{tables: []Table{t}, unsearched: lacking.unsearched}
		} else {
			accepted[t.OID] = true
		}
	}
	return nil
}

func (a *Admission) writersEnded(ctx context.Context, conn *pgx.Conn, f *Facts, table uint32, grace time.Duration) (bool, error) {
	if f.scope != nil && f.scope.AllTables { // the table has always been published, and the slot is older than any open writer
		return true, nil
	}
	if a.writers[table] == nil {
		a.writers[table] = new(cursor.WriterWait)
	}
	return awaitBriefly(ctx, conn, a.writers[table], []uint32{table}, grace)
}

// ask updates Choice and Due.
func (a *Admission) ask(f *Facts, tables []Table, accepted tableSet, record *progress.SlotRecord) {
	var all lackingRows
	for _, t := range tables {
		if lacking := a.lacking[t.OID]; !accepted[t.OID] {
			all = lackingRows{tables: append(all.tables, lacking.tables...), unsearched: cmp.Or(all.unsearched, lacking.unsearched)}
		}
	}
	var due []uint32
	if all.areDue(a.cfg) && record.Writable {
		due = oidsOf(all.tables)
	}
	a.due.Store(&due)
	if all.tables == nil {
		a.choice.Store(nil)
	} else {
		a.choice.Store(new(f.joiningChoice(a.cfg, record, all)))
	}
}

// publish records the accepted tables, and then lets them pass. Once the slot is confirmed past a table's rows, a search no longer
// finds them. A running relay does not depend on its progress table, so after a rejected write they pass all the same.
func (a *Admission) publish(ctx context.Context, conn *pgx.Conn, f *Facts, record *progress.SlotRecord, accepted tableSet) (err error) {
	var listed []uint32
	for _, t := range slices.DeleteFunc(f.outboxes(), func(t Table) bool { return !accepted[t.OID] }) {
		if !record.Tables.ByProgress(t.OID, a.cfg.polls()) {
			listed = append(listed, t.OID)
		}
		for _, part := range t.Parts { // one that is detached may match the table list, and its rows have been sent
			listed, accepted[part] = append(listed, part), true
		}
	}
	slices.Sort(listed)
	listed = slices.Compact(listed)
	if record.Writable && (record.Tables.Listed == nil || !slices.Equal(listed, record.Tables.Listed)) {
		err = a.cfg.store().ListTables(ctx, conn, listed)
	}
	if err != nil && !pgsession.IsRejected(err) && !pgsession.IsLockTimeout(err) {
		return err
	}
	a.stored.Store(record.Writable && err == nil)
	a.accepted.Store(&accepted)
	return nil
}
