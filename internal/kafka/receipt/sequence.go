package receipt

import (
	"context"
	"errors"
	"slices"
)

// Sequence is the Matcher for a WAL stream, which replays events in their original order. It finds
// the first event in the log and then compares forward, so a replay may be as long as the log.
// A restored slot also replays events that were polled meanwhile, in another order; it keeps those in a set.
//
// The first event that is not found ends all skipping. It may be a duplicate, and would remain the
// last record of its key if newer events were skipped.
type Sequence struct {
	log      Log
	hasher   *Hasher
	expected []Fingerprint // the streamed events that follow the last match
	next     int64         // offset of the receipts after expected
	polled   map[Fingerprint]bool
	ended    bool
}

// NewSequence returns a Sequence. It reads the log on demand.
func NewSequence(log Log, hasher *Hasher) *Sequence {
	return &Sequence{log: log, hasher: hasher, next: log.End, polled: map[Fingerprint]bool{}}
}

// Match implements Matcher.
func (s *Sequence) Match(ctx context.Context, e *Event, f Fingerprint) (Verdict, error) {
	if s.ended {
		return Verdict{}, nil
	}
	encoded := f
	if e.hasContent() {
		encoded = s.hasher.sumEncoded(e)
	}
	matches := func(listed Fingerprint) bool { return listed == f || listed == encoded }
	if len(s.expected) == 0 {
		if err := s.readAhead(ctx); err != nil {
			return Verdict{}, err
		}
	}
	if len(s.expected) > 0 && matches(s.expected[0]) {
		s.expected = s.expected[1:]
		return Verdict{Delivered: true}, nil
	}
	found := s.usePolled(f) || s.usePolled(encoded)
	if !found {
		var err error
		if found, err = s.search(ctx, e.Place, matches); err != nil {
			return Verdict{}, err
		}
		found = found || s.usePolled(f) || s.usePolled(encoded)
	}
	if !found {
		*s = Sequence{ended: true}
	}
	return Verdict{Delivered: found}, nil
}

func (s *Sequence) usePolled(f Fingerprint) bool {
	unused := s.polled[f]
	if unused {
		s.polled[f] = false
	}
	return unused
}

// These limits bound the fingerprints in memory.
const (
	readAheadLimit = 1 << 16
	polledLimit    = 1 << 17
)

var errEnoughRead = errors.New("enough receipts were read")

func (s *Sequence) readAhead(ctx context.Context) error {
	from := s.next
	s.next = s.log.End
	err := s.log.scan(ctx, from, s.log.End, func(offset int64, r *Receipt) error {
		if len(s.expected) >= readAheadLimit {
			s.next = offset
			return errEnoughRead
		}
		if !r.Last.polled() {
			s.expected = append(s.expected, r.Fingerprints...)
		}
		return nil
	})
	if errors.Is(err, errEnoughRead) {
		return nil
	}
	return err
}

// search moves to the newest receipt of streamed events that has a match. It looks no further back than
// the newest one that ends before the event, or than polledLimit polled events.
//
// It collects the polled events on its way, provided that a stream has been at the event's place before.
// Otherwise, the event is new, and could only match an identical one at a reused position. It leaves out those that
// were polled before the match, because they must be repeated if they are successors of the event.
func (s *Sequence) search(ctx context.Context, at Place, matches func(Fingerprint) bool) (found bool, err error) {
	var polled []Fingerprint
	revisited := false
	for from, to := range s.log.backward {
		passed, newer, revisitedLater := false, len(polled), revisited
		err := s.log.scan(ctx, from, to, func(offset int64, r *Receipt) error {
			switch {
			case r.Last.polled():
				if len(polled) <= polledLimit {
					polled = append(polled, r.Fingerprints...)
				}
			case r.Last.precedes(at):
				found, passed, polled, revisited = false, true, polled[:newer], revisitedLater
			default:
				revisited = true
				if i := slices.IndexFunc(r.Fingerprints, matches); i >= 0 {
					found, s.expected, s.next = true, slices.Clone(r.Fingerprints[i+1:]), offset+1
					polled = polled[:newer]
				}
			}
			return nil
		})
		if err != nil {
			return false, err
		}
		if len(polled) > polledLimit && !passed && !found {
			return false, nil
		}
		if found || passed {
			break
		}
	}
	if revisited {
		for _, f := range polled {
			if _, known := s.polled[f]; !known {
				s.polled[f] = true
			}
		}
	}
	return found, nil
}
