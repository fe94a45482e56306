package start

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// replayFacts describes a standby that the relay decodes on. Its walsender keeps responding
// while no new WAL is replayed, so the stream cannot tell that from an idle database.
type replayFacts struct {
	paused       bool
	disconnected bool
}

func (f *Facts) readReplay(ctx context.Context, conn *pgx.Conn, _ *Config) error {
	if !f.Standby {
		return nil
	}
	// A standby that only restores archived WAL has neither a receiver nor a received position.
	err := conn.QueryRow(ctx, `SELECT pg_is_wal_replay_paused(),
		pg_last_wal_receive_lsn() IS NOT NULL AND NOT EXISTS (SELECT FROM pg_catalog.pg_stat_wal_receiver)`).Scan(&f.replay.paused, &f.replay.disconnected)
	if err != nil {
		return fmt.Errorf("query the standby's WAL replay: %w", err)
	}
	return nil
}

// stalled returns why the primary's new events do not reach the slot, or nil.
func (r replayFacts) stalled() error {
	switch {
	case r.paused:
		return errors.New("the relay reads a standby whose WAL replay is paused; run SELECT pg_wal_replay_resume() there")
	case r.disconnected:
		return errors.New("the relay reads a standby that is not connected to its primary")
	}
	return nil
}
