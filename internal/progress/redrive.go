package progress

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// lockedCheckLimit is below pgsession.IdleLimit, so a check that waits for Kafka fails with its own error.
const lockedCheckLimit = 5 * time.Second

// RedriveState is what -resend dead-letters needs of a progress row. Positions is empty without dead letters.
type RedriveState struct {
	OpenSet
	Skipped  string // the part of Closable in which a late row can still appear
	Bookmark string // state.redriven: how far a redrive has dealt with the dead-letter topic
	Current  bool   // the relay stores its progress and its dead letters in this row
	Done     int64
	// HasFiller reports that ranges were joined, and that WithoutFiller may be able to undo that.
	HasFiller bool
}

// RedriveStates returns the state of each table, by its OID. The progress table need not exist.
func (s Store) RedriveStates(ctx context.Context, conn *pgx.Conn) (map[uint32]*RedriveState, error) {
	states := map[uint32]*RedriveState{}
	if access, err := ReadAccess(ctx, conn, s.Table, ""); err != nil || !access.canReadState() {
		return states, err
	}
	rows, err := conn.Query(ctx, `SELECT `+openSetSQL+`, (`+deadSQL+` * coalesce(skipped, '{}'))::text, coalesce(state ->> 'redriven', ''), `+currentSQL+`, done,
		`+fillerSQL+` IS NOT NULL
		FROM `+s.rowsSQL()+` p WHERE NOT `+droppedSQL)
	if err != nil {
		return nil, fmt.Errorf("read the open dead letters: %w", err)
	}
	list, err := pgx.CollectRows(rows, pgx.RowToAddrOfStructByPos[RedriveState])
	if err != nil {
		return nil, fmt.Errorf("read the open dead letters: %w", err)
	}
	for _, state := range list {
		states[state.OID] = state
	}
	return states, nil
}

// CloseDeadLetters removes a state's closable positions, except for some. It keeps the row's version, and so the leader's
// lease. A position that is no longer skipped stays too: it has a late row that the redrive may not have seen.
//
// If the rest must be joined again, the positions in copied do not count as filler, because the next redrive will find their copies.
//
// It calls except with the row locked. So a dead letter that another process stores is either older than that call, or
// is added to the set afterwards. The leader waits for the same lock, so except has only lockedCheckLimit.
func (s Store) CloseDeadLetters(ctx context.Context, conn *pgx.Conn, state *RedriveState, copied cursor.Ranges,
	except func(context.Context) (cursor.Ranges, error),
) error {
	s.Outbox = state.OID
	return briefly.Run(ctx, conn, func(ctx context.Context) error {
		if _, err := conn.Exec(ctx, `SELECT FROM `+s.Table.SQL()+` WHERE `+s.mineSQL()+` FOR NO KEY UPDATE`); err != nil {
			return fmt.Errorf("update %s: %w", s.Table, err)
		}
		limited, cancel := context.WithTimeout(ctx, lockedCheckLimit)
		defer cancel()
		kept, err := except(limited)
		if err != nil {
			return err
		}
		if _, err := conn.Exec(ctx, s.closeSQL(state, kept, copied)); err != nil {
			return fmt.Errorf("update %s: %w", s.Table, err)
		}
		return nil
	})
}

func (s Store) closeSQL(state *RedriveState, except, copied cursor.Ranges) string {
	rest := fmt.Sprintf("%s - (%s::int8multirange - '%s' - (%s::int8multirange - coalesce(p.skipped, '{}')))",
		deadSQL, pgsession.Literal(state.Closable), except.Multirange(), pgsession.Literal(state.Skipped))
	change := deadChange{positions: rest, filler: "0", notFiller: fmt.Sprintf("'%s'::int8multirange", copied.Multirange())}
	return `UPDATE ` + s.Table.SQL() + ` p SET state = ` + withDeadSQL("state", change) + ` WHERE ` + s.mineSQL()
}

// SetRedriveBookmark updates one row at a time, so that it cannot deadlock with the leader. Losing a bookmark is harmless.
func (s Store) SetRedriveBookmark(ctx context.Context, conn *pgx.Conn, tables []uint32, bookmark string) error {
	state := `state || jsonb_build_object('redriven', ` + pgsession.Literal(bookmark) + `::text)`
	for _, table := range tables {
		s.Outbox = table
		if err := s.exec(ctx, conn, `UPDATE `+s.Table.SQL()+` SET state = `+state+` WHERE `+s.mineSQL()); err != nil {
			return err
		}
	}
	return nil
}
