package pipeline_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/postgres/rowlimit"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
)

// discardedValue returns what the relay receives in place of a value that exceeds max.row.size.
func discardedValue(t *testing.T) string {
	t.Helper()
	const limit = 30_000
	sent, err := (&pgproto3.DataRow{Values: [][]byte{make([]byte, 2*limit)}}).Encode(nil)
	must(t, err)
	reader := rowlimit.NewReader(bytes.NewReader(sent))
	reader.Limit = limit
	received, err := pgproto3.NewFrontend(reader, io.Discard).Receive()
	must(t, err)
	return string(received.(*pgproto3.DataRow).Values[0])
}

// deadLetterEverything returns options with dead letters, and with a transform that always fails.
func deadLetterEverything() pipeline.Options {
	return pipeline.Options{
		Errors: pipeline.Errors{DeadLetters: true},
		After:  func(*router.Record) error { return errors.New("rejected") },
	}
}

// The slot is confirmed past a dead letter, which may then be the only copy of its event.
func TestOnlyAWholeEventBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	for name, send := range map[string]func(f *fixture, value string) error{
		"payload":       func(f *fixture, value string) error { return f.Insert(f.table, row("1", "order", "k", "T", value)) },
		"id":            func(f *fixture, value string) error { return f.Insert(f.table, row(value, "order", "k", "T", "{}")) },
		"unused column": func(f *fixture, value string) error { return f.Insert(f.table, row("1", "order", "k", value, "{}")) },
		"message": func(f *fixture, value string) error {
			return f.Message(replication.Message{Prefix: "outbox", Content: []byte(value)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const whole = "the whole value"
			f := newFixture(t, pipeline.Origin{}, deadLetterEverything())
			f.begin(t)
			must(t, send(f, whole))
			if err := send(f, discardedValue(t)); !pipeline.IsFatal(err) || !strings.Contains(err.Error(), "max.row.size") {
				t.Errorf("got %v, want a fatal error about max.row.size", err)
			}
			if queued := f.commit(t); len(queued) != 1 || queued[0].Refused == nil || !bytes.Contains(queued[0].Value, []byte(whole)) {
				t.Errorf("got %d records, want only a dead letter that holds %q", len(queued), whole)
			}
		})
	}
}

// A row that is older than its position column has position 0, and must be listed as open like any other.
func TestDeadLetterOfASnapshotNamesItsRow(t *testing.T) {
	t.Parallel()
	options := deadLetterEverything()
	options.PositionColumn = "type"
	options.ExcludeColumns = list(t, `public\.outbox\.type`) // the position counts even if no record may show it
	for text, position := range map[string]int64{"0": 0, "7": 7} {
		f := newFixture(t, pipeline.Origin{}, options)
		must(t, f.Begin(replication.Begin{CommitLSN: f.lsn}))
		must(t, f.Insert(f.table, row("1", "order", "k", text, "{}")))
		if got := queue.RowOf(f.commit(t)[0]); got.Table != f.table.OID || got.Position != position {
			t.Errorf("the dead letter names %+v, want position %d of the outbox", got, position)
		}
	}
}
