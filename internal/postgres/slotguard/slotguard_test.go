package slotguard_test

import (
	"slices"
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }

const slotsSQL = `SELECT substr(slot_name, length(database) + 2) FROM pg_replication_slots WHERE database = current_database() ORDER BY 1`

func createSlot(t *testing.T, db *pgtest.DB, suffix string) (name string) {
	t.Helper()
	name = db.Name + "_" + suffix
	db.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, name)
	return name
}

func TestDropKeepsTheOnlyCopyOfEvents(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	conn := db.Connect(t)
	older, newer, ahead := createSlot(t, db, "older"), createSlot(t, db, "newer"), createSlot(t, db, "ahead")
	db.ConfirmAhead(t, ahead, pgtest.FarAhead)
	all := []string{"ahead", "newer", "older"}
	for _, step := range []struct {
		name, slot string
		ground     slotguard.Ground
		want       []string
	}{
		{"no ground", ahead, slotguard.Ground{}, all},
		{"readable", older, slotguard.Unreadable(), all},
		{"the other slot is newer", older, slotguard.UnreadableOrCoveredBy(newer), all},
		{"the other slot is missing", older, slotguard.UnreadableOrCoveredBy("missing"), all},
		{"the other slot is itself", older, slotguard.UnreadableOrCoveredBy(older), all},
		{"past the undecodable WAL", older, slotguard.UndecodableBefore(1), all},
		{"a further condition fails", ahead, slotguard.UnreadableOrCoveredBy(older).And("s.active"), all},
		{"ahead of the WAL", ahead, slotguard.Unreadable(), []string{"newer", "older"}},
		{"the other slot is older", newer, slotguard.UnreadableOrCoveredBy(older), []string{"older"}},
		{"the loss is accepted", older, slotguard.LossAccepted(), nil},
		{"missing", older, slotguard.LossAccepted(), nil},
	} {
		if err := slotguard.Drop(t.Context(), conn, step.slot, step.ground); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if got := pgtest.Lines(t, db, slotsSQL); !slices.Equal(got, step.want) {
			t.Fatalf("%s: the slots are %q, want %q", step.name, got, step.want)
		}
	}
}
