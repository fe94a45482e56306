package verify

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// maxAuditedKeyBytes bounds the list of keys in the query of a redrive's audit.
const maxAuditedKeyBytes = 1 << 20

// candidates are the rows that may be open dead letters. Only the audit of their keys decides whether they were delivered.
type candidates struct {
	tables   repairPlans
	keys     keySet          // by Redrive.keyOf
	unlisted map[string]bool // the tables with a candidate that their progress row does not list
	topics   map[string]bool // of all rows that were scanned
}

// triage finds the candidates. The progress rows normally list them all. The tables are scanned only for a dead letter
// that belongs to no listed row: one of a setup or release without that list, or one whose row was deleted.
type triage struct {
	*Redrive
	meter    meter
	letters  map[uint64][]deadLetter // by id
	overflow bool                    // there are further ones, so every row is a candidate
	sameID   []rowWithID             // rows that have only the id of a dead letter
}

type rowWithID struct {
	id  uint64
	key uint64
	row Row // without its record
}

func (r *Redrive) findCandidates(ctx context.Context, tables Tables) error {
	r.candidates = candidates{unlisted: map[string]bool{}, topics: map[string]bool{}}
	t := &triage{Redrive: r, meter: newMeter(r.cfg.Progress), letters: map[uint64][]deadLetter{}}
	if err := r.census.readUnhandled(ctx, r.cfg.Kafka, t.addLetter); err != nil {
		return err
	}
	if err := tables.Listed().Scan(ctx, t.addRow); err != nil {
		return err
	}
	if !t.needsScan() {
		return nil
	}
	if err := tables.Scan(ctx, t.addRow); err != nil {
		return err
	}
	for _, c := range t.sameID { // the row or the options may have been corrected since
		if slices.ContainsFunc(t.letters[c.id], func(d deadLetter) bool { return !d.foreign && !r.census.isExact(&d) }) {
			r.candidates.add(&c.row, c.key)
		}
	}
	return nil
}

func (t *triage) addLetter(p kafkaread.Partition, offset int64, rec *router.Record) {
	t.meter.countRecord()
	if t.overflow = len(t.letters) >= maxMarks; !t.overflow && rec.ID() != nil {
		d := t.newDeadLetter(p, offset, rec)
		t.letters[d.id] = append(t.letters[d.id], d)
	}
}

func (t *triage) addRow(row *Row) error {
	t.meter.countRow()
	topic := topicName(row)
	if topic != "" && !t.candidates.topics[topic] {
		t.candidates.topics[strings.Clone(topic)] = true
	}
	id, listed, exact := t.hasher.id(row.idHeader()), row.OpenAt != 0, false
	for _, d := range t.letters[id] {
		switch {
		case t.standsFor(&d, topic, t.deadLetterOf(row)):
			t.census.setExact(&d)
			exact = true
		case listed && !row.Table.SharesIDs:
			t.census.setOwned(&d)
		}
	}
	switch {
	case listed || exact || t.overflow:
		t.candidates.add(row, t.keyOf(row))
	case len(t.letters[id]) > 0:
		t.sameID = append(t.sameID, rowWithID{id: id, key: t.keyOf(row), row: Row{Table: row.Table, Key: bytes.Clone(row.Key)}})
	}
	return nil
}

// needsScan counts the dead letters of other relays only in a relay's first redrive, because it may have had their name.
func (t *triage) needsScan() bool {
	for _, letters := range t.letters {
		for _, d := range letters {
			if !t.census.isOwned(&d) && (!d.foreign || !t.resumed) {
				return true
			}
		}
	}
	return t.overflow
}

func (c *candidates) add(row *Row, key uint64) {
	c.keys.add(key)
	if row.OpenAt == 0 {
		// The pruner has not kept the later rows of this key. Without a rank and a time, all of the key's rows are
		// audited, so that a record without a row shows that its row is gone.
		row = &Row{Table: row.Table, Key: row.Key}
		c.unlisted[row.Table.Name] = true
	}
	c.tables.addWithin(row, maxAuditedKeyBytes)
}
