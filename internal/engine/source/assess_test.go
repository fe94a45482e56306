package source_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/checkpoint"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
)

var (
	errNoIndex       = progress.Misconfigured(errors.New("no index"))
	errHalted        = progress.Misconfigured(errors.New("positions are being reused"))
	errUnreadable    = progress.Misconfigured(fmt.Errorf("%w: not granted", progress.ErrUnreadable))
	errUnrecoverable = errclass.Human.Problem("slot_lost", "rows were deleted")
)

// healthyFacts describes the recommended setup: a stream with slot recovery and one outbox.
func healthyFacts() *source.Facts {
	outbox := &schema.Relation{OID: 1, Namespace: "public", Name: "outbox", Columns: []schema.Column{{Name: "payload"}}}
	return &source.Facts{
		State: source.State{
			Requested: progress.Streams, Recorded: progress.Streams, Slot: source.SlotUsable,
			Recover: true, RecoverySetUp: true, SlotRecorded: true,
		},
		Stream: &start.Facts{
			Version: "17.2", Database: "shop", Settings: map[string]string{"wal_level": "logical"}, Slots: start.Usage{Most: 10}, End: 200,
			Publication: &start.Publication{Inserts: true},
			Slot:        &dbstate.Slot{Type: "logical", Plugin: "pgoutput", Database: "shop", ConfirmedFlushLSN: 100},
			Tables: []start.Table{{
				OID: 1, Schema: "public", Name: "outbox", Kind: "r", Chosen: true, Published: true, Whole: outbox, Relation: outbox,
			}},
		},
		Tables: &source.Tables{Ready: 1, Recovery: &checkpoint.Forecast{}},
	}
}

// change is one difference from healthyFacts.
type change func(*source.Facts)

func requestsPolling(f *source.Facts) { f.State.Requested = progress.Polls }
func recordsPolling(f *source.Facts)  { f.State.Recorded = progress.Polls }
func fresh(f *source.Facts)           { f.State.Fresh = true }
func withoutRecovery(f *source.Facts) { f.State.Recover, f.Tables.Recovery = false, nil }
func withoutRow(f *source.Facts)      { f.State.Recorded, f.State.SlotRecorded = progress.NoMode, false }
func oldFormat(f *source.Facts)       { f.State.SlotRecorded, f.Tables.Recovery = false, nil }
func unreadable(f *source.Facts)      { withoutRow(f); withoutRecovery(f); f.StateErr = errUnreadable }
func slotMissing(f *source.Facts)     { f.State.Slot, f.Stream.Slot = source.SlotMissing, nil }
func slotHeld(f *source.Facts)        { f.Stream.Slot.Active, f.Stream.Slot.ActivePID = true, 7 }
func noDecoding(f *source.Facts)      { f.Stream.Settings["wal_level"] = "replica" }
func unpublished(f *source.Facts)     { f.Stream.Tables[0].Published = false }
func lacksPayload(f *source.Facts)    { f.Stream.Tables[0].Relation.Columns = nil }
func noTableReady(f *source.Facts)    { f.Tables.Ready, f.Tables.Problems = 0, errNoIndex }
func oneNotReady(f *source.Facts)     { f.Tables.Problems = errNoIndex }
func halted(f *source.Facts)          { f.Tables.Halted = errHalted }
func recovers(f *source.Facts)        { f.Tables.Recovery.Recovers = true }
func refusesRecovery(f *source.Facts) { recovers(f); f.Tables.Recovery.Refusal = errUnrecoverable }
func hadProgress(f *source.Facts)     { f.HadProgress = true }
func unreachable(f *source.Facts)     { f.ConnectErr = errors.New("connection refused") }

func TestExitCodes(t *testing.T) {
	t.Parallel()
	settings := source.Settings{Polling: &progress.Config{Name: "relay", Progress: progress.DefaultProgress}}
	settings.Replication.Slot, settings.Replication.Publication = "relay", "relay"
	settings.Replication.Routable = func(rel *schema.Relation) error {
		if rel.Index("payload") < 0 {
			return errors.New("no payload column")
		}
		return nil
	}
	for _, tt := range []struct {
		name           string
		changes        []change
		action         source.Action
		startup, check int
	}{
		{"healthy", nil, source.StreamAndCheckpoint, 0, 0},
		{"unreachable server", []change{unreachable}, source.StreamAndCheckpoint, 1, 1},
		{"wal_level too low", []change{noDecoding}, source.StreamAndCheckpoint, 2, 2},
		{"only outbox unpublished", []change{unpublished}, source.StreamAndCheckpoint, 2, 2},
		{"required column missing", []change{lacksPayload}, source.StreamAndCheckpoint, 0, 2},
		{"unusable position", []change{noTableReady}, source.StreamAndCheckpoint, 0, 0},
		{"unusable position and a moved slot", []change{noTableReady, recovers}, source.StreamAndCheckpoint, 2, 2},
		{"moved slot that cannot be recovered", []change{noTableReady, refusesRecovery}, source.StreamAndCheckpoint, 3, 3},
		{"old progress table", []change{oldFormat}, source.StreamAndCheckpoint, 2, 2},
		{"old progress table, as a standby", []change{oldFormat, slotHeld}, source.StreamAndCheckpoint, 0, 2},

		{"lost slot", []change{slotMissing, recovers}, source.Recover, 0, 0},
		{"lost slot and deleted rows", []change{slotMissing, refusesRecovery}, source.Recover, 3, 3},
		{"lost slot, deleted rows and one bad table", []change{slotMissing, refusesRecovery, oneNotReady}, source.Recover, 3, 3},
		{"lost slot and no usable table", []change{slotMissing, refusesRecovery, noTableReady}, source.Recover, 2, 2},
		{"lost slot without a checkpoint", []change{slotMissing}, source.Recover, 3, 3},
		{"lost slot and wal_level too low", []change{slotMissing, recovers, noDecoding}, source.Recover, 0, 2},
		{"lost slot before polling needs no WAL", []change{slotMissing, recovers, noDecoding, requestsPolling}, source.Recover, 0, 0},
		{"lost slot without recovery", []change{slotMissing, withoutRecovery}, source.StreamAfterPolling, 3, 3},

		{"no progress row", []change{withoutRow, withoutRecovery}, source.Stream, 0, 0},
		{"missing setup comes before a missing slot", []change{withoutRow, slotMissing}, source.RequireSetup, 2, 2},
		{"progress row deleted under a running relay", []change{withoutRow, hadProgress}, source.StreamUntracked, 0, 0},
		{"unreadable progress table", []change{unreadable}, source.StreamUntracked, 0, 0},
		{"unreadable progress table comes before a missing slot", []change{unreadable, slotMissing}, source.Stream, 2, 2},

		{"polling", []change{requestsPolling, recordsPolling, slotMissing, noDecoding}, source.Poll, 0, 0},
		{"polling one of two tables", []change{requestsPolling, recordsPolling, oneNotReady}, source.Poll, 0, 2},
		{"polling no table", []change{requestsPolling, recordsPolling, noTableReady}, source.Poll, 2, 2},
		{"polling halted", []change{requestsPolling, recordsPolling, halted}, source.Poll, 2, 2},

		{"switch to replication", []change{recordsPolling, slotMissing}, source.SwitchToReplication, 0, 0},
		{"switch that cannot end", []change{recordsPolling, unpublished}, source.SwitchToReplication, 0, 2},
		{"unproven first start comes before polling", []change{recordsPolling, fresh, slotMissing, noTableReady}, source.CheckFirstStart, 3, 3},
		{"switch to polling needs every table", []change{requestsPolling, oneNotReady}, source.SwitchToPolling, 2, 2},
		{"switch to polling, as a standby", []change{requestsPolling, oneNotReady, slotHeld}, source.SwitchToPolling, 0, 2},
	} {
		facts := healthyFacts()
		for _, change := range tt.changes {
			change(facts)
		}
		verdict := source.Assess(settings, facts)
		startup, check := daemon.Code(verdict.Blocker()), daemon.Code(verdict.Failure())
		if verdict.Action != tt.action || startup != tt.startup || check != tt.check {
			t.Errorf("%s: got %q with exit codes %d and %d for -check, want %q with %d and %d; problems: %v",
				tt.name, verdict.Action, startup, check, tt.action, tt.startup, tt.check, verdict.Problems)
		}
	}
}
