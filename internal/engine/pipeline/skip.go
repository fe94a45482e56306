package pipeline

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/replication"
)

// Place locates an event: the commit LSN of its transaction and its number in that
// transaction, from 1. A polled row is event 1 at the value of its position column.
type Place struct {
	LSN pglogrepl.LSN
	Row int
}

func (p Place) String() string { return fmt.Sprintf("%s#%d", p.LSN, p.Row) }

// ParsePlace parses the value of skip.lsn. An LSN without a number gives Row 0: the only event of that transaction.
func ParsePlace(text string) (Place, error) {
	if text == "" {
		return Place{}, nil
	}
	if position, err := strconv.ParseUint(text, 10, 63); err == nil && position > 0 {
		return Place{LSN: pglogrepl.LSN(position), Row: 1}, nil
	}
	position, number, numbered := strings.Cut(text, "#")
	lsn, err := pglogrepl.ParseLSN(position)
	if !numbered && err == nil && strings.Trim(position, "0123456789abcdefABCDEF") == "/" && lsn != 0 {
		return Place{LSN: lsn}, nil
	}
	row, rowErr := strconv.Atoi(number)
	if err != nil || rowErr != nil || lsn == 0 || row < 1 {
		return Place{}, errors.New("must be an LSN and an event number, such as 16/B374D848#2, or in polling mode the position of a row")
	}
	return Place{LSN: lsn, Row: row}, nil
}

// Skip selects an event that an operator has decided to skip. All fields that are set
// must match. The zero value selects none.
type Skip struct {
	Place
	ID string // value of the id column
}

// skipper skips the selected event each time that it is read. A nil skipper skips nothing.
type skipper struct {
	Skip
	log      zerolog.Logger
	observer Observer

	matched   Place // zero until the event was read
	matchedID string
	reported  Place
	warned    bool
	misplaced bool // an event with the id was read at another place
}

func newSkipper(cfg *Config) *skipper {
	if cfg.Errors.Skip == (Skip{}) {
		return nil
	}
	return &skipper{Skip: cfg.Errors.Skip, log: cfg.Log, observer: cfg.Observer}
}

// matches fails if only a transaction was selected and it has a second event. Nothing of it is confirmed then.
func (s *skipper) matches(at Place, id []byte) (bool, error) {
	if s == nil || s.ID != "" && s.ID != string(id) {
		return false, nil
	}
	anyRow := s.Row == 0 && s.LSN == at.LSN && at.Row > 0
	if s.Place != (Place{}) && s.Place != at && !anyRow {
		if s.ID != "" && !s.misplaced {
			s.misplaced = true
			s.log.Warn().Str("skip_id", s.ID).
				Msg("event not skipped: skip.id matches but skip.lsn does not, as after a mode switch or slot recovery; if ids are unique, set only skip.id")
		}
		return false, nil
	}
	if anyRow && s.ID == "" && at.Row > 1 {
		return false, Fatal(replication.Configuration.Problem("skip",
			"nothing was skipped, because transaction %[1]s has several events; select one with %[2]s '%[1]s#N' or %[3]s",
			s.LSN, repair.Option("skip.lsn"), repair.Option("skip.id")))
	}
	s.matched, s.matchedID = at, string(id)
	return true, nil
}

// commit reports the skip at the end of the event's transaction. Until then, a later
// event can still stop the relay, and nothing of the transaction would be confirmed.
func (s *skipper) commit(origin Origin, lsn pglogrepl.LSN) {
	if s == nil || s.matched.LSN != lsn || s.matched == s.reported {
		return
	}
	s.reported = s.matched
	s.observer.EventSkipped()
	s.log.Warn().Str("lsn", origin.position(lsn)).Int("row", s.matched.Row).Str("id", s.matchedID).
		Msg("event skipped; remove skip.lsn and skip.id from the configuration")
}

// warnIfPassed warns once if the reader has passed the event without a match. An event
// that is selected only by id can still arrive until the reader has caught up.
func (s *skipper) warnIfPassed(origin Origin, read pglogrepl.LSN, caughtUp bool) {
	if s == nil || s.warned || s.matched != (Place{}) || read < s.LSN || s.LSN == 0 && !caughtUp {
		return
	}
	s.warned = true
	s.log.Warn().Str("skip_lsn", origin.position(s.LSN)).Str("skip_id", s.ID).Str("read_to", origin.position(read)).
		Msg("skip.lsn or skip.id has matched no event so far; nothing was skipped")
}
