// Package catalog asks PostgreSQL what the pruner must know before it deletes: server, slots, publication, table,
// partitions. It changes nothing but a slot's stamp (Stamp). Most questions are statements of their own, because the order in
// which they are answered is a part of the proof.
//
// Errors that only a person or another configuration can mend are errclass.Problems; the others may pass.
package catalog

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// Server identifies the server.
type Server struct {
	System  string // system identifier
	Version int    // server_version_num
	Now     time.Time
}

// ReadServer asks for it. A standby is an error: what it says of slots is not the primary's truth.
func ReadServer(ctx context.Context, conn *pgx.Conn) (s Server, err error) {
	var standby bool
	err = conn.QueryRow(ctx, `SELECT pg_is_in_recovery(), current_setting('server_version_num')::int4,
		(pg_control_system()).system_identifier::text, clock_timestamp()`).Scan(&standby, &s.Version, &s.System, &s.Now)
	if err != nil {
		return s, fmt.Errorf("identify the server with pg_is_in_recovery() and pg_control_system(): %w", err)
	}
	if standby {
		return s, errclass.Transient.Problem(repair.ReasonStandby, "connected to a standby; add target_session_attrs=read-write to the connection string so that the primary is chosen")
	}
	return s, nil
}

// WAL is the state of the server's write-ahead log. Only the proof from a slot may read it,
// because Aurora rejects the WAL functions unless logical replication is enabled.
type WAL struct {
	Timeline string // see readTimeline
	Flushed  pglogrepl.LSN
	Inserted pglogrepl.LSN
}

// ReadWAL reads the current WAL positions. It must run in a transaction.
func ReadWAL(ctx context.Context, conn *pgx.Conn) (w WAL, err error) {
	err = conn.QueryRow(ctx, `SELECT pg_catalog.pg_current_wal_flush_lsn()::text, pg_catalog.pg_current_wal_insert_lsn()::text`).Scan(&w.Flushed, &w.Inserted)
	if err != nil {
		return w, fmt.Errorf("read the server's WAL position with pg_current_wal_flush_lsn() and pg_current_wal_insert_lsn(): %w", err)
	}
	w.Timeline, err = readTimeline(ctx, conn, w.Inserted)
	return w, err
}

// readTimeline returns a text that changes with every promotion. The control file's timeline would not do, because it
// lags behind one. Where pg_walfile_name is rejected, the time of the server's start serves: a primary cannot change its
// timeline without a restart. But every restart then looks like a failover, after which the pruner may keep some rows.
func readTimeline(ctx context.Context, conn *pgx.Conn, at pglogrepl.LSN) (timeline string, err error) {
	if _, err = conn.Exec(ctx, "SAVEPOINT timeline"); err == nil {
		err = conn.QueryRow(ctx, `SELECT left(pg_catalog.pg_walfile_name($1::text::pg_lsn), 8)`, at.String()).Scan(&timeline)
	}
	if sqlstate.IsUnavailableFunction(err) {
		if _, err = conn.Exec(ctx, "ROLLBACK TO timeline"); err == nil {
			err = conn.QueryRow(ctx, `SELECT 'started ' || extract(epoch FROM pg_catalog.pg_postmaster_start_time())`).Scan(&timeline)
		}
	}
	if err != nil {
		return "", fmt.Errorf("identify the server's timeline with pg_walfile_name() or pg_postmaster_start_time(): %w", err)
	}
	return timeline, nil
}

// FreshXID takes a transaction number: every one above it is given out later. That writes some WAL.
func FreshXID(ctx context.Context, conn *pgx.Conn) (xid proof.XID, err error) {
	if err = conn.QueryRow(ctx, `SELECT pg_catalog.pg_current_xact_id()::text::int8`).Scan(&xid); err != nil {
		return 0, fmt.Errorf("allocate a transaction ID with pg_current_xact_id(): %w", err)
	}
	return xid, nil
}

// Moment is what is over at one.
type Moment struct {
	Horizon proof.XID // below it every transaction has ended
	At      time.Time // not earlier than that, so that no row is taken for older than it is
}

// Now asks for the present one. PostgreSQL takes a statement's snapshot before it looks at anything else.
func Now(ctx context.Context, conn *pgx.Conn) (m Moment, err error) {
	err = conn.QueryRow(ctx, `SELECT pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::text::int8, pg_catalog.clock_timestamp()`).
		Scan(&m.Horizon, &m.At)
	if err != nil {
		return m, fmt.Errorf("read the current snapshot with pg_current_snapshot() and pg_snapshot_xmin(): %w", err)
	}
	return m, nil
}
