package pgtest

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// FarAhead is a position that no test's WAL reaches.
const FarAhead pglogrepl.LSN = 0xF_0000_0000

// ConfirmAhead confirms a slot beyond the end of the WAL, as a client that remembers another server can.
func (db *DB) ConfirmAhead(t testing.TB, slot string, ahead pglogrepl.LSN) {
	t.Helper()
	ctx := wait.Context(t, confirmTimeout)
	conn, err := pgconn.Connect(ctx, db.DSN+"&replication=database")
	if err != nil {
		t.Fatal(err)
	}
	// A stream that starts there decodes no change, so it never looks up the publication.
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", `publication_names 'unused'`}}
	if err = pglogrepl.StartReplication(ctx, conn, slot, ahead, options); err == nil {
		err = pglogrepl.SendStandbyStatusUpdate(ctx, conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: ahead})
	}
	if err == nil {
		_, err = pglogrepl.SendStandbyCopyDone(ctx, conn)
	}
	if err := errors.Join(err, conn.Close(ctx)); err != nil {
		t.Fatal(err)
	}
	observer := db.Connect(t)
	wait.Until(t, confirmTimeout, "slot "+slot+" is ahead and free", func(ctx context.Context) error {
		return observer.QueryRow(ctx, `SELECT FROM pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn = $2::text::pg_lsn AND NOT active`,
			slot, ahead.String()).Scan()
	})
}

// StreamedPastSwitchSQL is an aggregate over a relay's progress rows. It is false from a switch to replication until
// a stream has stored a position after that switch.
const StreamedPastSwitchSQL = `coalesce(max(slot_seen), '0/0') >= coalesce(max(filter_until), '0/0')`
