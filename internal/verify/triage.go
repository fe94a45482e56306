package verify

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// The dead-letter topic also keeps the dead letters that were resent long ago, or whose rows were pruned. An audit from
// the oldest of those would read everything since. So a redrive first closes each dead letter that needs nothing more,
// by looking up its row and reading only as far as its resent record. A doubtful one stays open, and the audit decides.

// triageBatch is how many dead letters are held in memory.
const triageBatch = 50_000

// openDeadLetters says what a redrive must audit.
type openDeadLetters struct {
	rows  repairPlans
	since int64 // in Unix milliseconds; no older record concerns them
}

type triage struct {
	*audit // for its topics and hashes; it holds no events
	tables Tables
	open   openDeadLetters

	// The current batch.
	groups map[uint64]*idGroup
	ids    [][]byte
	size   int
}

// idGroup is the dead letters and the rows that have one id. Several tables may have that id.
type idGroup struct {
	letters []deadLetter
	rows    []*candidate
}

// candidate is a row that has the id of a dead letter.
type candidate struct {
	event
	row     Row // without its record
	written span
	since   int64 // its record cannot be older; 0 if no dead letter stands for it
	trail   *keyTrail
}

func (c *candidate) closed() bool { return c.found() && !c.trail.unfinished }

// findOpenDeadLetters marks the other ones as closed in the census.
func findOpenDeadLetters(ctx context.Context, cfg Config, census *census, tables Tables) (openDeadLetters, error) {
	t := &triage{
		audit:  newAudit(cfg, scope{redrive: true, census: census}),
		tables: tables,
		open:   openDeadLetters{since: math.MaxInt64},
		groups: map[uint64]*idGroup{},
	}
	var rec router.Record
	for _, p := range census.partitions {
		err := cfg.Kafka.Read(ctx, p.Partition, p.offsets, func(fetched kafkaread.Record) error {
			t.meter.countRecord()
			if convert(fetched, &rec); rec.ID() != nil {
				t.add(t.newDeadLetter(p.Partition, fetched.Offset, &rec), rec.ID())
			}
			if t.size < triageBatch {
				return nil
			}
			return t.finishBatch(ctx)
		})
		if err != nil {
			return t.open, err
		}
	}
	err := t.finishBatch(ctx)
	return t.open, err
}

func (t *triage) add(d deadLetter, id []byte) {
	g := t.groups[d.id]
	if g == nil {
		g = &idGroup{}
		t.groups[d.id] = g
		t.ids = append(t.ids, bytes.Clone(id))
	}
	g.letters = append(g.letters, d)
	t.size++
}

func (t *triage) finishBatch(ctx context.Context) error {
	if t.size == 0 {
		return nil
	}
	if err := t.findRows(ctx); err != nil {
		return err
	}
	var doubtful []*candidate
	for _, g := range t.groups {
		t.chooseCandidates(g)
		for _, c := range g.rows {
			if c.since < t.open.since { // the audit reads the records of the others anyway
				doubtful = append(doubtful, c)
			}
		}
	}
	slices.SortFunc(doubtful, func(a, b *candidate) int { return cmp.Compare(a.since, b.since) })
	if err := t.findRecords(ctx, doubtful); err != nil {
		return err
	}
	for _, g := range t.groups {
		t.decide(g)
	}
	clear(t.groups)
	t.ids, t.size = nil, 0
	return nil
}

func (t *triage) findRows(ctx context.Context) error {
	return t.scanIDs(ctx, t.ids, func(row *Row, e event) {
		if g := t.groups[e.id]; g != nil {
			kept := Row{Table: row.Table, Key: bytes.Clone(row.Key), Rank: row.Rank, Created: row.Created}
			g.rows = append(g.rows, &candidate{event: e, row: kept, written: t.cfg.spanOfRow(row)})
		}
	})
}

func (t *triage) scanIDs(ctx context.Context, ids [][]byte, visit func(*Row, event)) error {
	source, err := t.tables.WithIDs(ctx, ids)
	if err != nil {
		return err
	}
	return source.Scan(ctx, func(row *Row) error {
		t.meter.countRow()
		_, e, err := t.eventOf(ctx, row)
		if err == nil {
			visit(row, e)
		}
		return err
	})
}

// chooseCandidates keeps the rows that the audit could match with one of the dead letters, and says where to look for them.
func (t *triage) chooseCandidates(g *idGroup) {
	for i := range g.letters {
		d := &g.letters[i]
		matched := t.standsForAny(d, g)
		for _, c := range g.rows {
			if (matched || d.foreign) && !t.standsFor(d, &c.event) {
				continue
			}
			since := max(earliest, d.timestamp)
			// The event may have a record from before the dead letter, if that comes from a resend or belongs to another
			// row. And a timestamp from a column does not say when the dead letter was written.
			if d.resent || !matched || t.cfg.EventTime {
				since = min(since, max(earliest, c.written.first))
			}
			c.since = min(since, cmp.Or(c.since, since))
		}
	}
	g.rows = slices.DeleteFunc(g.rows, func(c *candidate) bool { return c.since == 0 })
}

func (t *triage) standsForAny(d *deadLetter, g *idGroup) bool {
	return slices.ContainsFunc(g.rows, func(c *candidate) bool { return t.standsFor(d, &c.event) })
}

// decide treats the rows of one id alike, because the audit could take an open dead letter for that of a closed row.
func (t *triage) decide(g *idGroup) {
	if slices.ContainsFunc(g.rows, func(c *candidate) bool { return !c.closed() }) {
		for _, c := range g.rows {
			t.open.rows.add(&c.row)
			t.open.since = min(t.open.since, c.since)
		}
		return
	}
	// A dead letter that equals no row belongs to a row that was fixed since, unless the relay delivered that row itself.
	onlyResent := slices.ContainsFunc(g.rows, func(c *candidate) bool { return c.arrival == 0 })
	for i := range g.letters {
		d := &g.letters[i]
		t.census.setClosed(d)
		if onlyResent || t.standsForAny(d, g) {
			t.census.setOwned(d)
		}
	}
}
