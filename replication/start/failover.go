package start

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
)

// failoverFacts describes the standbys that a failover slot waits for: PostgreSQL sends
// a change only after each slot in synchronized_standby_slots has confirmed it.
type failoverFacts struct {
	standbys []standbySlot
	waiting  bool // the walsender of the relay's slot is waiting for them
}

// standbySlot is one entry of synchronized_standby_slots.
type standbySlot struct {
	name     string
	exists   bool // as a physical slot
	active   bool
	position pglogrepl.LSN // flushed by the standby
}

func (f *Facts) readFailover(ctx context.Context, conn *pgx.Conn, cfg *Config) error {
	var names []string
	for name := range strings.SplitSeq(f.Settings["synchronized_standby_slots"], ",") {
		if name = strings.ToLower(strings.Trim(name, " \t\r\n\"")); name != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 || f.Standby { // a standby ignores the setting
		return nil
	}
	var s standbySlot
	var position string
	// A role can see the wait events of its own processes without any grant.
	err := sampleRows(ctx, conn, []any{&s.name, &s.exists, &s.active, &position, &f.failover.waiting}, func() (err error) {
		s.position, err = pglogrepl.ParseLSN(position)
		f.failover.standbys = append(f.failover.standbys, s)
		return err
	}, `SELECT listed.name, s.slot_name IS NOT NULL, coalesce(s.active, false), coalesce(s.restart_lsn, '0/0')::text,
			EXISTS (SELECT FROM pg_catalog.pg_replication_slots own JOIN pg_catalog.pg_stat_activity a ON a.pid = own.active_pid
				WHERE own.slot_name = $2 AND a.wait_event = 'WaitForStandbyConfirmation')
		FROM unnest($1::text[]) listed (name)
			LEFT JOIN pg_catalog.pg_replication_slots s ON s.slot_name = listed.name AND s.slot_type = 'physical'
		ORDER BY s.restart_lsn NULLS FIRST, 1`, names, cfg.Slot)
	if err != nil {
		return fmt.Errorf("look up the slots of synchronized_standby_slots: %w", err)
	}
	return nil
}

const standbyAdvice = "restore the standby, or remove it from the setting, which lets every failover slot of the server run ahead of it"

// unavailable returns why the standby cannot confirm anything, or nil.
func (s standbySlot) unavailable() error {
	switch {
	case !s.exists:
		return fmt.Errorf("physical slot %q in synchronized_standby_slots does not exist; %s", s.name, standbyAdvice)
	case !s.active:
		return fmt.Errorf("the standby of slot %q in synchronized_standby_slots is not connected; %s", s.name, standbyAdvice)
	}
	return nil
}

// FailoverStandbys returns the slots in synchronized_standby_slots, and an error if the
// standby of one is unavailable, which stops every failover slot.
func (f *Facts) FailoverStandbys() (slots []string, err error) {
	for _, s := range f.failover.standbys {
		slots, err = append(slots, s.name), errors.Join(err, s.unavailable())
	}
	return slots, err
}

// standbyStallLimit is how long a connected standby may confirm nothing while events wait
// for it. Together with the sample interval, it keeps /readyz within ten seconds.
const standbyStallLimit = 3 * time.Second

// standbyStall detects a standby that is connected but makes no progress. PostgreSQL
// warns about it only after wal_sender_timeout has ended the connection.
type standbyStall struct {
	slowest standbySlot
	since   time.Time // zero unless the walsender is waiting
}

// observe records a sample, and returns why events are withheld, or nil.
func (s *standbyStall) observe(at time.Time, f failoverFacts) error {
	if !f.waiting {
		*s = standbyStall{}
		return nil
	}
	slowest := f.standbys[0]
	if slowest != s.slowest {
		*s = standbyStall{slowest: slowest, since: at}
	}
	if err := slowest.unavailable(); err != nil {
		return err
	}
	if stalled := at.Sub(s.since); stalled >= standbyStallLimit {
		return fmt.Errorf("the standby of slot %q in synchronized_standby_slots has confirmed nothing for %s; %s",
			slowest.name, stalled.Round(time.Second), standbyAdvice)
	}
	return nil
}
