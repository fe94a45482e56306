package start

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Neither a slot nor a row records when it was created, and an UPDATE makes an old row look new. So the only proof
// that a slot holds every row of a table is to find each row's id among the inserts in a copy of that slot.

// lackingRows is the result of a search for rows that a slot does not hold.
type lackingRows struct {
	tables []Table
	// unsearched is why the slot could not be searched, so that it may hold the rows after all.
	unsearched error
}

func (l lackingRows) names() []dbstate.Name {
	names := make([]dbstate.Name, len(l.tables))
	for i, t := range l.tables {
		names[i] = t.relation.Name
	}
	return names
}

// areDue reports that a snapshot of tables that have joined is wanted and possible. One that is not possible must not stop the other tables.
func (l lackingRows) areDue(cfg *Config) bool {
	return l.tables != nil && cfg.sendsRows() && !slices.ContainsFunc(l.tables, isHidden)
}

// isHidden reports that the role cannot read every row.
func isHidden(t Table) bool { return !t.Usage || !t.Select || t.rowSecurity }

func oidsOf(tables []Table) []uint32 {
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		oids[i] = t.OID
	}
	return oids
}

// tableSearch is the transaction of a search in the outbox tables.
var tableSearch = pgsession.Tx{ReadOnly: true, LockTimeout: 2 * time.Second}

// findFilled returns the tables that have rows. It must run in a transaction.
func findFilled(ctx context.Context, conn *pgx.Conn, tables []Table) (filled []Table, _ error) {
	described, err := dbstate.Describe(ctx, conn, relationsOf(tables), dbstate.Details{})
	if err != nil {
		return nil, fmt.Errorf("look up the outbox tables: %w", err)
	}
	hasRows := make(map[uint32]bool)
	for _, t := range described {
		if hasRows[t.OID], err = t.MayHaveRows(ctx, conn, dbstate.AnyRow); err != nil {
			return nil, err
		}
	}
	for _, t := range tables {
		if hasRows[t.OID] {
			filled = append(filled, t)
		}
	}
	return filled, nil
}

// findLacking returns those of the tables that have a row which a slot is not proven to hold. A nil slot holds none.
func findLacking(ctx context.Context, conn *pgx.Conn, cfg *Config, slot *dbstate.Slot, tables []Table) (lacking lackingRows, _ error) {
	var filled []Table
	err := tableSearch.Run(ctx, conn, func(ctx context.Context) (err error) {
		filled, err = findFilled(ctx, conn, tables)
		return err
	})
	if err != nil || slot == nil {
		return lackingRows{tables: filled}, err
	}
	search := &slotSearch{column: cfg.EventID, ids: make(map[uint32]*rowIDs)}
	for i := range filled {
		if err := search.readIDs(ctx, conn, cfg.Slot, &filled[i]); err != nil {
			return lackingRows{}, err
		}
	}
	if err := search.run(ctx, conn, cfg); pgsession.IsRejected(err) {
		lacking.unsearched = err
	} else if err != nil {
		return lackingRows{}, err
	}
	for _, t := range filled {
		if ids := search.ids[t.OID]; ids == nil || ids.missing > 0 {
			lacking.tables = append(lacking.tables, t)
		}
	}
	return lacking, nil
}

// maxSearchedRows bounds the memory of a search to about 20 MB.
const maxSearchedRows = 1 << 20

// rowIDs are the hashed ids of a table's rows.
type rowIDs struct {
	sorted  []uint64
	found   []bool
	missing int
}

var idSeed = maphash.MakeSeed()

// find marks one row that has an id. Ids need not be unique.
func (r *rowIDs) find(id []byte) {
	hash := maphash.Bytes(idSeed, id)
	at, _ := slices.BinarySearch(r.sorted, hash)
	for ; at < len(r.sorted) && r.sorted[at] == hash; at++ {
		if !r.found[at] {
			r.found[at] = true
			r.missing--
			return
		}
	}
}

// slotSearch is the replication.Handler that looks for rows among a slot's inserts. A Decoder calls no other methods.
type slotSearch struct {
	replication.Handler
	column string
	ids    map[uint32]*rowIDs // by the OID of a table, and by those of its partitions and children
	rows   int
}

var errNotSearchable = errors.New("a row is older than the slot, or there are too many")

// readIDs adds a table to the search, unless the result is already certain or out of reach. The slot keeps
// the catalog for every transaction that it can decode, so a row that is older than its catalog_xmin is not in it.
func (s *slotSearch) readIDs(ctx context.Context, conn *pgx.Conn, slot string, t *Table) error {
	if isHidden(*t) || t.Whole.Index(s.column) < 0 {
		return nil
	}
	rows := `(SELECT xmin, ` + pgsession.Quote(s.column) + ` FROM ` + t.quoted() + ` LIMIT ` + fmt.Sprint(maxSearchedRows-s.rows+1) + `) r (written_by, id)`
	ids := new(rowIDs)
	err := tableSearch.Run(ctx, conn, func(ctx context.Context) error {
		var older bool
		err := conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM `+rows+` WHERE pg_catalog.age(written_by) >
			(SELECT pg_catalog.age(catalog_xmin) FROM pg_catalog.pg_replication_slots WHERE slot_name = $1))`, slot).Scan(&older)
		if err != nil || older {
			return cmp.Or(err, errNotSearchable)
		}
		var id []byte
		err = pgsession.EachRow(ctx, conn, []any{&id}, func() error {
			ids.sorted = append(ids.sorted, maphash.Bytes(idSeed, id))
			return nil
		}, `SELECT pg_catalog.format('%s', id) FROM `+rows) // unlike a cast, that gives the text which the stream has
		if err == nil && s.rows+len(ids.sorted) > maxSearchedRows {
			return errNotSearchable
		}
		return err
	})
	if errors.Is(err, errNotSearchable) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the ids of %s: %w", t, err)
	}
	slices.Sort(ids.sorted)
	ids.found, ids.missing = make([]bool, len(ids.sorted)), len(ids.sorted)
	s.rows += len(ids.sorted)
	for _, oid := range append([]uint32{t.OID}, t.Parts...) {
		s.ids[oid] = ids
	}
	return nil
}

// run reads the slot until it has found every row.
func (s *slotSearch) run(ctx context.Context, conn *pgx.Conn, cfg *Config) error {
	if s.satisfied() {
		return nil
	}
	end, err := awaitFlush(ctx, conn)
	if err != nil {
		return err
	}
	var decoder replication.Decoder
	return slotguard.Peek(ctx, conn, cfg.Slot, cfg.Publication, end, slotguard.Visitor{
		Message:   func(message []byte) error { return decoder.Decode(message, s) },
		Oversized: func(uint32) {}, // its row stays missing
		Satisfied: s.satisfied,
	})
}

func (s *slotSearch) satisfied() bool {
	for _, ids := range s.ids {
		if ids.missing > 0 {
			return false
		}
	}
	return true
}

// flushTimeout exceeds the time in which PostgreSQL flushes an asynchronous commit by default.
const flushTimeout = time.Second

// awaitFlush returns a WAL position after every visible commit. A slot has only what is flushed, and a row
// that was committed with synchronous_commit = off is visible earlier. An open transaction's WAL may stay unflushed.
func awaitFlush(ctx context.Context, conn *pgx.Conn) (pglogrepl.LSN, error) {
	const positionsSQL = `SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END::text,
		CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END::text`
	var written pglogrepl.LSN
	for deadline := time.Now().Add(flushTimeout); ; {
		var inserted, flushed pglogrepl.LSN
		if err := conn.QueryRow(ctx, positionsSQL).Scan(&inserted, &flushed); err != nil {
			return 0, fmt.Errorf("query the current WAL position: %w", err)
		}
		if written = cmp.Or(written, inserted); flushed >= written || time.Now().After(deadline) {
			return flushed, nil
		}
		if err := backoff.Sleep(ctx, writersInterval); err != nil {
			return 0, err
		}
	}
}

func (s *slotSearch) Relation(rel *schema.Relation) (bool, error) {
	return s.ids[rel.OID] != nil && rel.Index(s.column) >= 0, nil
}

func (s *slotSearch) Insert(rel *schema.Relation, values []schema.Datum) error {
	s.ids[rel.OID].find(values[rel.Index(s.column)].Bytes)
	return nil
}

func (*slotSearch) Begin(replication.Begin) error                                       { return nil }
func (*slotSearch) Update(*schema.Relation, []schema.Datum, bool, []schema.Datum) error { return nil }
func (*slotSearch) Other(*schema.Relation, replication.Op) error                        { return nil }
func (*slotSearch) Commit(replication.Commit) error                                     { return nil }
