package progress_test

import (
	"errors"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// withTwoRows runs a test twice on a relay with two outboxes, which swap their roles. Its function set
// replaces the progress rows with two fresh, streamed ones, and applies a SET clause to each.
func withTwoRows(t *testing.T, test func(r recoveryRig, set func(one, other string))) {
	t.Helper()
	r := newRecoveryRig(t)
	execute(t, r.conn, `CREATE TABLE a (position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY); CREATE TABLE b (LIKE a INCLUDING ALL)`)
	for _, table := range []string{"a", "b"} {
		test(r, func(one, other string) {
			execute(t, r.conn, `DELETE FROM outbox_relay;
				INSERT INTO outbox_relay (name, outbox, mode, fresh, done) VALUES ('relay', 'a', 'replication', true, 0), ('relay', 'b', 'replication', true, 0);
				UPDATE outbox_relay SET `+one+` WHERE outbox = '`+table+`'::regclass;
				UPDATE outbox_relay SET `+other+` WHERE outbox <> '`+table+`'::regclass`)
		})
	}
}

const (
	rowFresh        = `fresh = true`
	rowPolled       = `mode = 'polling', fresh = false`
	rowCheckpointed = `fresh = false, start_position = 0, checkpoint_at = now()`
)

func TestNewTableDoesNotHideTheProgressOfAnother(t *testing.T) {
	t.Parallel()
	withTwoRows(t, func(r recoveryRig, set func(one, other string)) {
		set(rowCheckpointed+`, state = '{"snapshot_unfinished": true}'`, rowFresh+`, state = '{"snapshot_unfinished": false, "recover": false}'`)
		summary, err := store.Summarize(t.Context(), r.conn)
		r.must(err)
		if summary.Fresh || summary.Unstarted || !summary.RecoverySetUp {
			t.Errorf("got %+v, want a relay that has started with slot recovery", summary)
		}
		record, err := store.LoadSlotRecord(t.Context(), r.conn)
		r.must(err)
		if !record.Checkpointed || !record.SnapshotUnfinished {
			t.Errorf("got %+v, want a checkpoint and an unfinished snapshot", record)
		}
	})
}

// A recovery gives up the slot's events for bypassed rows. It must not while the slot may have the only copy of another table's event.
func TestBypassedRowsCountOnlyOnceEveryTableIsChecked(t *testing.T) {
	t.Parallel()
	withTwoRows(t, func(r recoveryRig, set func(one, other string)) {
		for state, want := range map[string]bool{`{}`: true, `{"unchecked": {}}`: false} {
			set(rowPolled+`, state = '{"bypassed": true}'`, rowPolled+`, state = '`+state+`'`)
			tables, bypassed, err := store.Polled(t.Context(), r.conn)
			r.must(err)
			if len(tables) != 2 || bypassed != want {
				t.Errorf("beside the state %s: %d tables are polled and bypassed is %t, want 2 and %t", state, len(tables), bypassed, want)
			}
		}
	})
}

// A leader renews only some of its rows.
func TestLeaseOnEitherRowProtectsBoth(t *testing.T) {
	t.Parallel()
	withTwoRows(t, func(r recoveryRig, set func(one, other string)) {
		set(rowPolled+`, owner = 'another relay', lease_until = now() + '1 hour'`, rowPolled)
		if held, _, err := store.LeaseState(t.Context(), r.conn); err != nil || !held {
			t.Errorf("the lease is not reported: %v", err)
		}
		for _, table := range progress.OIDs(r.load()) {
			if taken, err := store.Take(t.Context(), r.conn, progress.Polls, time.Minute, []uint32{table}); err != nil || len(taken) > 0 {
				t.Errorf("took %d rows from their leader: %v", len(taken), err)
			}
		}
	})
}

func TestRecoverySwitchesNoRowIfEitherIsOutdated(t *testing.T) {
	t.Parallel()
	withTwoRows(t, func(r recoveryRig, set func(one, other string)) {
		set(rowCheckpointed, rowCheckpointed)
		loaded := r.load()
		set(rowCheckpointed+`, version = version + 1`, rowCheckpointed)
		err := store.ToPolling(t.Context(), r.conn, loaded, progress.SlotMissing, func(*progress.Row) bool { return false })
		if !errors.Is(err, progress.ErrModeChanged) {
			t.Errorf("got %v, want %v", err, progress.ErrModeChanged)
		}
		if polled, _, err := store.Polled(t.Context(), r.conn); err != nil || len(polled) > 0 {
			t.Errorf("the tables %v are polled: %v", polled, err)
		}
	})
}
