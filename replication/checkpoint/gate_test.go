package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/schema"
)

func TestFirstStreamedRowDoesNotOvertakeTheRowsFromBeforeTheSetup(t *testing.T) {
	t.Parallel()
	const table, olderRows = 16400, 5
	rel := &schema.Relation{OID: table, Columns: []schema.Column{{Name: progress.DefaultPosition}}}
	first := []schema.Datum{{Kind: schema.Text, Bytes: fmt.Append(nil, olderRows+1)}}
	for sent, want := range map[int64]error{0: ErrOlderRows, olderRows - 1: ErrOlderRows, olderRows: nil} {
		row := progress.Row{OID: table, Version: 1, Start: new(int64)}
		row.Done, row.State.Predating = sent, olderRows
		s := &Session{
			ledger: newLedger(10),
			filter: &filter{column: progress.DefaultPosition},
			gate:   gate{loadedAt: 100, rows: []progress.Row{row}, passed: map[uint32]bool{}},
		}
		s.cfg.Recover = true
		if dropped, err := s.Delivered(rel, first, 20); dropped || !errors.Is(err, want) {
			t.Errorf("after %d of %d older rows: got %v (dropped: %t), want %v", sent, olderRows, err, dropped, want)
		}
	}
}

func TestOldRowOfATableThatHasJoinedWaitsForItsProgressRow(t *testing.T) {
	t.Parallel()
	const table, loadedAt = 16400, 100
	errNoConnection := errors.New("no connection")
	for joined, want := range map[uint32]error{table: errNoConnection, table + 1: nil} {
		s := &Session{ledger: newLedger(10), filter: new(filter), gate: gate{loadedAt: loadedAt, passed: map[uint32]bool{}}}
		s.cfg.Dial = func(context.Context) (*pgx.Conn, error) { return nil, errNoConnection }
		s.Joined(joined)
		if err := s.checkOlderRows(table, 0, loadedAt-1); !errors.Is(err, want) {
			t.Errorf("after table %d has joined: got %v, want %v", joined, err, want)
		}
	}
}
