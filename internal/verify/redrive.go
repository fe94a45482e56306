package verify

import (
	"context"
	"errors"
)

// ResendDeadLetters is the value of -resend that selects dead letters instead of an SQL condition.
const ResendDeadLetters = "dead-letters"

// maxMarks bounds a Plan's memory. It is used after the audit has released its chunk.
const maxMarks = 1_000_000

// Redrive chooses the rows for -resend dead-letters. It stores nothing: Kafka's records show what is left to do.
//
//  1. NewRedrive lists the dead-letter topic, before the caller takes its snapshot.
//  2. Plan audits the snapshot, and the caller sends the rows that the result selects.
//  3. A running relay may have sent a newer event of a key in between. So the caller takes another
//     snapshot and sends what PlanOvertaken selects, until that is nothing.
type Redrive struct {
	cfg    Config
	hasher hasher
	census *census
	keys   map[uint64]bool // of which a Plan has selected a row
}

// NewRedrive ignores cfg.Source.
func NewRedrive(ctx context.Context, cfg Config) (*Redrive, error) {
	census, err := newCensus(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &Redrive{cfg: cfg, hasher: newHasher(cfg.Envelope), census: census, keys: map[uint64]bool{}}, nil
}

// Empty reports that the dead-letter topic has no records.
func (r *Redrive) Empty() bool { return r.census.empty() }

// mark says what a row means for the rows of its key, in their order.
type mark uint8

const (
	sendFrom  mark = iota + 1 // it is only in the dead-letter topic
	sendAfter                 // it was resent, and is its key's last record although Kafka has newer events
	leave                     // the relay has yet to deliver it
)

// Plan selects rows to send.
type Plan struct {
	DeadLetters int // events that are only in the dead-letter topic
	Deferred    int // further ones, which do not fit into this plan
	Overtaken   int // keys that an earlier run left on an old event
	Gone        int // dead letters without a row

	redrive *Redrive
	marks   map[uint64]mark
	left    int // marks that are leave
	tables  repairPlans
}

// Plan selects each event that is only in the dead-letter topic, and the later events of its key.
// It also completes the keys of an interrupted run.
func (r *Redrive) Plan(ctx context.Context, source Source) (*Plan, error) {
	plan := &Plan{redrive: r, marks: map[uint64]mark{}}
	err := plan.add(ctx, source, r.census)
	if err == nil {
		plan.Gone, err = r.census.countUnowned(ctx, r.cfg.Kafka, r.hasher)
	}
	return plan, err
}

// PlanOvertaken selects the newest events of the keys that were sent and end on an older event. Each source
// should have one table, because the order of a topic that several tables feed is not judged.
func (r *Redrive) PlanOvertaken(ctx context.Context, sources ...Source) (*Plan, error) {
	plan := &Plan{redrive: r, marks: map[uint64]mark{}}
	for _, source := range sources {
		if err := plan.add(ctx, source, nil); err != nil {
			return nil, err
		}
	}
	return plan, nil
}

// add audits a source and marks its rows. Without a census, it does not read the dead-letter topic.
func (p *Plan) add(ctx context.Context, source Source, census *census) error {
	r := p.redrive
	cfg := r.cfg
	cfg.Source = source
	if census == nil {
		cfg.DeadLetterTopic = ""
	}
	a := newAudit(cfg)
	a.census, a.staleEnds = census, map[int]bool{}
	if err := a.compare(ctx); errors.Is(err, errNoRows) {
		return nil
	} else if err != nil {
		return err
	}
	a.chunk = chunk{}
	return a.rescan(ctx, func(n int, _ *topic, row *Row) {
		hadDeadLetter, endsKey := a.staleEnds[n]
		switch v := a.verdicts[n]; {
		case v == deadLettered && len(p.marks)-p.left >= maxMarks:
			p.Deferred++
		case v == deadLettered:
			p.DeadLetters++
			p.set(row, sendFrom)
		case endsKey && (hadDeadLetter || r.keys[r.keyOf(row)]):
			p.Overtaken++
			p.set(row, sendAfter)
		case row.Pending && v != matching && v != different && v != stale && p.left < maxMarks: // beyond that, it is only sent twice
			p.left++
			p.marks[r.idOf(row)] = leave
		}
	})
}

func (p *Plan) set(row *Row, m mark) {
	p.marks[p.redrive.idOf(row)] = m
	p.tables.add(row)
}

// Selector returns a function that reports whether to send a row. It must get the rows of each key in their order.
func (p *Plan) Selector() func(*Row) bool {
	r, started := p.redrive, map[uint64]bool{}
	return func(row *Row) bool {
		m := p.marks[r.idOf(row)]
		if row.Record == nil || row.Record.Key == nil { // it has no order with other events
			return m == sendFrom
		}
		key := r.keyOf(row)
		send := m == sendFrom || started[key] && m != leave
		if m == sendFrom || m == sendAfter {
			started[key], r.keys[key] = true, true
		}
		return send
	}
}

func (r *Redrive) idOf(row *Row) uint64 { return r.hasher.chain(r.streamOf(row), row.ID) }

// keyOf uses the key column, because a record's key changes once its Avro schema is registered.
func (r *Redrive) keyOf(row *Row) uint64 { return r.hasher.chain(r.streamOf(row), row.Key) }

func (r *Redrive) streamOf(row *Row) uint64 {
	return r.hasher.chain(r.hasher.chain(0, []byte(row.Table.Name)), []byte(topicName(row)))
}
