package pipeline

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/rs/zerolog"
)

// Place locates an event: the commit LSN of its transaction and its number in that
// transaction, from 1. A polled row is event 1 at the value of its position column.
type Place struct {
	LSN pglogrepl.LSN
	Row int
}

func (p Place) String() string { return fmt.Sprintf("%s#%d", p.LSN, p.Row) }

// ParsePlace parses the value of skip.lsn.
func ParsePlace(text string) (Place, error) {
	if text == "" {
		return Place{}, nil
	}
	if position, err := strconv.ParseUint(text, 10, 63); err == nil && position > 0 {
		return Place{LSN: pglogrepl.LSN(position), Row: 1}, nil
	}
	position, number, _ := strings.Cut(text, "#")
	lsn, err := pglogrepl.ParseLSN(position)
	row, rowErr := strconv.Atoi(number)
	if err != nil || rowErr != nil || lsn == 0 || row < 1 {
		return Place{}, errors.New("must be an LSN and an event number, such as 16/B374D848#2, or in polling mode the position of a row")
	}
	return Place{LSN: lsn, Row: row}, nil
}

// Skip selects the events that an operator has decided to skip. All fields that are set
// must match. The zero value selects none.
type Skip struct {
	Place
	ID string // the value of skip.id: one value of the id column, or several; see skipIDs
}

// skipIDs returns the ids that the value of skip.id may stand for. A comma alone cannot separate ids, because a text
// id may contain one: skipping the events "order" and "17" for the id "order,17" would lose them. So the parts between
// commas count only for an id column whose type has no commas. A JSON list of strings is unambiguous for all types.
func skipIDs(value string) (ids []string, commaSeparated bool) {
	if json.Unmarshal([]byte(value), &ids) == nil && len(ids) > 0 && !slices.Contains(ids, "") {
		return ids, false
	}
	ids = nil
	for part := range strings.SplitSeq(value, ",") {
		if part = strings.TrimSpace(part); part != "" {
			ids = append(ids, part)
		}
	}
	if !strings.Contains(value, ",") || ids == nil {
		return []string{value}, false
	}
	return ids, true
}

// idHasNoCommas reports whether the type of the event's id column rules out a comma in any id.
func (e *event) idHasNoCommas() bool {
	if e.table == nil || e.table.idColumn < 0 {
		return false
	}
	oid := e.table.rel.Columns[e.table.idColumn].TypeOID
	return oid == pgtype.UUIDOID || oid == pgtype.Int2OID || oid == pgtype.Int4OID || oid == pgtype.Int8OID
}

// skipper skips the selected events each time that they are read. A nil skipper skips nothing.
type skipper struct {
	Skip
	log      zerolog.Logger
	observer Observer

	listed         map[string]bool // the ids in Skip.ID
	commaSeparated bool
	unmatched      []string // the listed ids that no event has had yet

	pending  []skipped        // in the current transaction
	reported map[string]Place // by id; a new session may read a skipped event again

	warned    bool
	misplaced bool // an event with the id was read at another place
	ambiguous bool // a text id was one of the comma-separated parts
}

type skipped struct {
	at Place
	id string
}

func newSkipper(cfg *Config) *skipper {
	if cfg.Errors.Skip == (Skip{}) {
		return nil
	}
	s := &skipper{Skip: cfg.Errors.Skip, log: cfg.Log, observer: cfg.Observer, listed: map[string]bool{}, reported: map[string]Place{}}
	s.unmatched, s.commaSeparated = skipIDs(s.ID)
	for _, id := range s.unmatched {
		s.listed[id] = true
	}
	return s
}

func (s *skipper) matches(at Place, id []byte, of *event) bool {
	if s == nil {
		return false
	}
	whole := s.ID == "" || s.ID == string(id)
	if !whole && !s.lists(id, of) {
		return false
	}
	if s.Place != (Place{}) && s.Place != at {
		if s.ID != "" && !s.misplaced {
			s.misplaced = true
			s.log.Warn().Str("skip_id", s.ID).
				Msg("event not skipped: skip.id matches but skip.lsn does not, as after a mode switch or slot recovery; if ids are unique, set only skip.id")
		}
		return false
	}
	s.unmatched = slices.DeleteFunc(s.unmatched, func(listed string) bool { return whole || listed == string(id) })
	s.pending = slices.DeleteFunc(s.pending, func(earlier skipped) bool { return earlier.id == string(id) })
	s.pending = append(s.pending, skipped{at: at, id: string(id)})
	return true
}

// lists reports whether the id is one of several in skip.id.
func (s *skipper) lists(id []byte, of *event) bool {
	if !s.listed[string(id)] {
		return false
	}
	if !s.commaSeparated || of.idHasNoCommas() {
		return true
	}
	if !s.ambiguous {
		s.ambiguous = true
		s.log.Warn().Str("skip_id", s.ID).Bytes("id", id).
			Msg(`event not skipped: its id is text, which may contain commas, so skip.id counts as one id; write several text ids as ["ID1","ID2"]`)
	}
	return false
}

// commit reports the skips at the end of their transaction. Until then, a later
// event can still stop the relay, and nothing of the transaction would be confirmed.
func (s *skipper) commit(origin Origin, lsn pglogrepl.LSN) {
	if s == nil {
		return
	}
	for i, event := range s.pending {
		if at, reported := s.reported[event.id]; event.at.LSN != lsn || (reported && at == event.at) {
			continue
		}
		s.reported[event.id] = event.at
		s.observer.EventSkipped()
		message := "event skipped; remove skip.lsn and skip.id from the configuration"
		if len(s.unmatched) > 0 || i < len(s.pending)-1 {
			message = "event skipped; skip.id lists more events"
		}
		s.log.Warn().Str("lsn", origin.position(lsn)).Int("row", event.at.Row).Str("id", event.id).Msg(message)
	}
	s.pending = s.pending[:0]
}

// warnIfUnmatched warns once about what has matched no event. The operator skips an event that has stopped the
// relay, so it is part of the backlog, and a warning before the end of the backlog would be premature.
func (s *skipper) warnIfUnmatched(feed *Feed, read pglogrepl.LSN) {
	if s == nil || s.warned || len(s.unmatched) == 0 || feed.BacklogRead == nil || !feed.BacklogRead(read) {
		return
	}
	s.warned = true
	if len(s.reported) > 0 {
		s.log.Warn().Strs("ids", s.unmatched).Msg("some ids in skip.id have matched no event so far")
		return
	}
	s.log.Warn().Str("skip_lsn", feed.position(s.LSN)).Str("skip_id", s.ID).
		Msg("skip.lsn or skip.id has matched no event so far; nothing was skipped")
}
