package catalog

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// Slot is a replication slot and who reads it.
type Slot struct {
	dbstate.Slot
	stamp  string        // when its statistics were last reset
	sender string        // the walsender that streams it, by process and start; empty if none is seen
	query  string        // the walsender's START_REPLICATION
	end    pglogrepl.LSN // of the WAL, after the slot was read
}

// stampVersion is the first server version whose statistics of a slot are sure to go with it. Before it they were
// sent to a collector by datagrams, which may get lost.
const stampVersion = 150000

// Slots returns those of the names that there are. They are read before their stamps and senders, of which this role may see the
// latter with pg_read_all_stats: a stamp that is still there then was the slot's when the slot was read.
func Slots(ctx context.Context, conn *pgx.Conn, names []string) (map[string]*Slot, error) {
	slots := map[string]*Slot{}
	var name string
	var row []byte
	err := pgsession.EachRow(ctx, conn, []any{&name, &row}, func() error {
		slots[name] = &Slot{}
		return json.Unmarshal(row, slots[name])
	}, `SELECT slot_name::text, to_jsonb(s)::text FROM pg_catalog.pg_replication_slots s WHERE slot_name = ANY ($1)`, names)
	if err != nil {
		return nil, fmt.Errorf("look up the replication slots: %w", err)
	}
	if len(slots) == 0 { // the error should name the slot rather than a WAL function that the server rejects
		return slots, nil
	}
	wal, err := ReadWAL(ctx, conn)
	if err != nil {
		return nil, err
	}
	for _, s := range slots {
		s.end = wal.Inserted
	}
	var seen Slot
	err = pgsession.EachRow(ctx, conn, []any{&name, &seen.stamp, &seen.sender, &seen.query}, func() error {
		if s := slots[name]; s != nil {
			s.stamp, s.sender, s.query = seen.stamp, seen.sender, seen.query
		}
		return nil
	}, `SELECT s.slot_name::text, CASE WHEN current_setting('server_version_num')::int4 >= $2 THEN coalesce(t.stats_reset::text, '') ELSE '' END,
			coalesce(a.pid || ' ' || a.backend_start::text || ' ' || a.query_start::text, ''), coalesce(a.query, '')
		FROM pg_catalog.pg_replication_slots s JOIN pg_catalog.pg_stat_replication_slots t USING (slot_name)
			LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = s.active_pid AND a.backend_type = 'walsender' AND a.state = 'active' AND a.query ILIKE 'START_REPLICATION%'
		WHERE s.slot_name = ANY ($1)`, names, stampVersion)
	if err != nil {
		return nil, fmt.Errorf("look up the walsenders of the replication slots: %w", err)
	}
	return slots, nil
}

// Stamp resets the statistics of slots for the first time, so that they can be told from later ones of the same names. It does
// nothing where the server's version or this role's privileges do not allow it.
func Stamp(ctx context.Context, conn *pgx.Conn, names []string) error {
	var may bool
	err := conn.QueryRow(ctx, `SELECT current_setting('server_version_num')::int4 >= $1 AND has_function_privilege('pg_catalog.pg_stat_reset_replication_slot(text)', 'EXECUTE')`, stampVersion).Scan(&may)
	if err == nil && may {
		_, err = conn.Exec(ctx, `SELECT pg_catalog.pg_stat_reset_replication_slot(slot_name) FROM pg_catalog.pg_stat_replication_slots WHERE stats_reset IS NULL AND slot_name = ANY ($1)`, names)
	}
	if err != nil {
		return fmt.Errorf("reset the statistics of the replication slots with pg_stat_reset_replication_slot(): %w", err)
	}
	return nil
}

// Sighting is what the proof needs of a slot that was read after wal was.
func (s *Slot) Sighting(server Server, wal WAL) proof.Sighting {
	return proof.Sighting{
		System: server.System, Timeline: wal.Timeline, Flushed: wal.Flushed,
		Restart: pglogrepl.LSN(s.RestartLSN), Confirmed: pglogrepl.LSN(s.ConfirmedFlushLSN), Stamp: s.stamp, Sender: s.sender, Synced: s.Synced,
	}
}

// ReasonSlotLost is the reason of the error for a slot that has skipped events.
const ReasonSlotLost = repair.ReasonSlotLost

// Check refuses a slot whose confirmed position proves nothing about what the publication carries of this database's rows. s is nil
// if there is none of the name.
func (s *Slot) Check(name, publication, database string) error {
	if s == nil {
		return errclass.Human.Problem("slot_missing", "replication slot %q does not exist: delivery cannot be proven, so no rows are deleted. "+
			"If it was dropped or lost in a failover, events may be missing: follow the instructions in the relay's log. If it has another name, set %s",
			name, repair.Option("slot.name"))
	}
	if reason, lost := s.Lost(); lost {
		return errclass.Human.Problem(ReasonSlotLost, "replication slot %q is lost (%s): the server has removed WAL that was not relayed yet. Nothing is deleted: "+
			"the rows whose events are missing are still in the table", name, reason)
	}
	err := start.SlotFits(&s.Slot, name, database)
	switch {
	case err != nil:
		return err
	case s.Ahead(s.end):
		return errclass.Human.Problem(ReasonSlotLost, "replication slot %q is confirmed to %s, but the server's WAL ends at %s, so it skips events. "+
			"Nothing is deleted; follow the instructions in the relay's log", name, pglogrepl.LSN(s.ConfirmedFlushLSN), s.end)
	case s.Temporary:
		return errclass.Configuration.Problem("slot_temporary", "replication slot %q is temporary: its progress is lost when its session ends; set %s to a permanent slot",
			name, repair.Option("slot.name"))
	case s.ConfirmedFlushLSN == 0:
		return errclass.Transient.Problem("slot_unready", "replication slot %q is still being created", name)
	case !s.mayRead(publication):
		return errclass.Configuration.Problem(repair.ReasonPublicationShape, "replication slot %q is not streaming publication %q; set %s to the relay's publication",
			name, publication, repair.Option("publication.name"))
	}
	return nil
}

var publicationNames = regexp.MustCompile(`(?i)publication_names"?\s+'([^']*)'`)

// mayRead reports false if the slot's reader is seen to have asked for other publications.
func (s *Slot) mayRead(publication string) bool {
	asked := publicationNames.FindStringSubmatch(s.query)
	if asked == nil {
		return true
	}
	for name := range strings.SplitSeq(asked[1], ",") {
		// As PostgreSQL reads it: in quotes, or not and then in small letters.
		if name = strings.TrimSpace(name); name == pgsession.Quote(publication) || strings.ToLower(name) == publication {
			return true
		}
	}
	return false
}
