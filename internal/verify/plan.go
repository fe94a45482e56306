package verify

import (
	"context"
	"errors"
	"fmt"
	"strings"

	positions "github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// maxMarks bounds a Plan's memory. It is used after the audit has released its chunk.
const maxMarks = 1_000_000

// maxNamedKeys bounds the keys that a Plan names for each reason.
const maxNamedKeys = 1000

// mark says what a row means for the rows of its key, in their order.
type mark uint8

const (
	sendFrom  mark = iota + 1 // it is an undelivered dead letter
	sendAlone                 // it was delivered, but its key ends on an older event
	leave                     // the relay has yet to deliver it, or it cannot be sent
)

// Plan selects rows to send.
type Plan struct {
	DeadLetters int // undelivered events that it selects
	Possible    int // those of them that are listed, but have no record in the dead-letter topic
	Deferred    int // further ones, which do not fit into this plan
	Postponed   int // further ones, which would overtake an event that the relay has yet to deliver

	Gone         int // undelivered dead letters without a row
	GoneExamples []string

	// Unsendable counts the events that would only become dead letters again. The plan leaves them out, and does not
	// send the later events of their keys for their sake.
	Unsendable         int
	UnsendableExamples []UnsendableEvent

	Overtaken     int // keys that end on an old event, and whose newer events it selects
	OvertakenKeys []StaleKey
	Doubtful      int // keys that may end on an old event, although no row can repair that
	DoubtfulKeys  []StaleKey
	Hidden        bool // an open Kafka transaction hides the end of a topic

	redrive     *Redrive
	first       bool            // later plans only check the ends of the keys
	pendingKeys map[uint64]bool // of the rows so far that are left to the relay
	marks       map[uint64]mark
	left        int // marks that are leave
	tables      repairPlans

	// The undelivered dead letters that it does not select.
	stillListed   map[string]positions.Ranges // by table
	stillUnlisted bool
}

// UnsendableEvent names a row that cannot be sent with the current options.
type UnsendableEvent struct {
	Table  string
	ID     string
	Reason string
}

// StaleKey names a key that does not end on its newest event, or may not.
type StaleKey struct {
	Topic  string
	Key    string
	Reason string
}

// addTable audits the keys of a table's candidates. Each table has an audit of its own, because
// ids and positions mean nothing across tables.
func (p *Plan) addTable(ctx context.Context, tables Tables, of *repairPlan) error {
	r, name := p.redrive, of.table.Name
	cfg := r.cfg
	cfg.Source, cfg.Full = tables.Where(map[string]string{name: of.boundedCondition()}), r.candidates.unlisted[name]
	a, err := compared(ctx, cfg, r)
	if errors.Is(err, errNoRows) {
		return nil
	} else if err != nil {
		return err
	}
	p.Hidden = p.Hidden || a.anyTopic(func(t *topic) bool { return t.blocked })
	times, err := a.timestampsOfEnds(ctx)
	if err != nil {
		return err
	}
	return a.rescan(ctx, func(n int, t *topic, row *Row) {
		switch v := a.verdicts.of(n); {
		case v.openDeadLetter(row) && !p.first:
			p.keepOpen(row)
		case v.openDeadLetter(row):
			p.selectDeadLetter(row, v)
		case row.Pending && !v.delivered() && v != different:
			p.leave(row)
			p.awaitRelay(row)
		case row.Record != nil && v != missing && !t.blocked:
			end := a.ends[a.hasher.key(t, row.Record.Key)]
			if end.needsCheck(times[t], p.first) && end.last.partition == t.targetOf(row.Record) {
				p.checkEnd(end, uint32(n), row, times[t])
			}
		}
	})
}

// timestampsOfEnds describes the topics in which a record must be compared with a dead letter.
func (a *audit) timestampsOfEnds(ctx context.Context) (_ map[*topic]timestamps, err error) {
	times := map[*topic]timestamps{}
	for _, end := range a.ends {
		t := a.targets[end.target].topic
		if _, known := times[t]; !known && end.letter.exists {
			if times[t], err = a.cfg.timestampsOf(ctx, t.Topic); err != nil {
				return nil, err
			}
		}
	}
	return times, nil
}

func (p *Plan) checkEnd(end *keyEnd, n uint32, row *Row, times timestamps) {
	if doubt := end.doubt(times); doubt != "" && n == end.last.row {
		p.Doubtful++
		p.DoubtfulKeys = withKey(p.DoubtfulKeys, row, fmt.Sprintf("it ends on id %.200q, but %s", row.ID, doubt))
	}
	if !end.mustFollow(n, times) {
		return
	}
	if !end.reported {
		end.reported = true
		p.Overtaken++
		p.OvertakenKeys = withKey(p.OvertakenKeys, row, fmt.Sprintf("id %.200q is newer than its last record", row.ID))
	}
	if !p.full() { // the next round sends the rest
		p.set(row, sendAlone)
	}
}

func withKey(keys []StaleKey, row *Row, reason string) []StaleKey {
	if len(keys) == maxNamedKeys {
		return keys
	}
	return append(keys, StaleKey{Topic: strings.Clone(row.Record.Topic), Key: string(row.Key), Reason: reason})
}

func (p *Plan) selectDeadLetter(row *Row, v verdict) {
	switch reason := p.redrive.whyUnsendable(row); {
	case reason != "":
		p.Unsendable++
		if len(p.UnsendableExamples) < maxExamples {
			p.UnsendableExamples = append(p.UnsendableExamples, UnsendableEvent{Table: row.Table.Name, ID: string(row.ID), Reason: reason})
		}
		p.leave(row) // an earlier dead letter of its key may be sent
		p.keepOpen(row)
	case row.OpenAt == 0 && p.pendingKeys[p.redrive.keyOf(row)]: // the relay's progress has passed a listed one
		p.Postponed++
		p.leave(row)
		p.keepOpen(row)
	case p.full():
		p.Deferred++
		p.keepOpen(row)
	default:
		p.DeadLetters++
		if v != deadLettered {
			p.Possible++
		}
		p.set(row, sendFrom)
	}
}

func (p *Plan) keepOpen(row *Row) {
	if row.OpenAt == 0 {
		p.stillUnlisted = true
		return
	}
	open := p.stillListed[row.Table.Name]
	open.Add(positions.Range{Lo: row.OpenAt, Hi: row.OpenAt})
	p.stillListed[row.Table.Name] = open
}

func (p *Plan) awaitRelay(row *Row) {
	if key := p.redrive.keyOf(row); row.Key != nil && p.redrive.candidates.keys.has(key) {
		p.pendingKeys[key] = true
	}
}

func (p *Plan) full() bool { return len(p.marks)-p.left >= maxMarks }

func (p *Plan) leave(row *Row) {
	if p.left < maxMarks { // beyond that, it is only sent twice
		p.left++
		p.marks[p.redrive.idOf(row)] = leave
	}
}

func (p *Plan) set(row *Row, m mark) {
	p.marks[p.redrive.idOf(row)] = m
	p.tables.addWithin(row, maxAuditedKeyBytes)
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
		if m == sendFrom {
			started[key] = true
		}
		return m == sendAlone || (started[key] && m != leave)
	}
}
