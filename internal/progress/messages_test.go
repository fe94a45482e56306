package progress

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func TestIncidentMessages(t *testing.T) {
	t.Parallel()
	store := Store{Table: dbstate.Name{Schema: "public", Table: "outbox_relay"}, Relay: "outbox_relay"}
	deleted := Obstacle{Reason: DeletedDoubt(dbstate.Name{Schema: "public", Table: "outbox"})}
	reused := Obstacle{Reason: "positions were reused", Repair: "DO $$ the repair $$"}
	newRelay := func(former peer) error {
		former.Name, former.Rows = "former", []string{"former"}
		return Peers{store: store, others: []peer{former}}.Explain(`replication slot "outbox_relay" does not exist`, OwnPublicationAdvice())
	}
	for name, err := range map[string]error{
		"rows-deleted-slot-missing":     store.Unrecoverable(&Row{}, SlotMissing, deleted),
		"rows-deleted-slot-moved":       store.Unrecoverable(&Row{}, SlotRecreated, deleted),
		"rows-deleted-unpublished":      store.Unrecoverable(&Row{}, RowsNotStreamed, deleted),
		"positions-reused-slot-missing": store.Unrecoverable(&Row{}, SlotMissing, reused),
		"positions-reused-slot-moved":   store.Unrecoverable(&Row{}, SlotRecreated, reused),
		"rows-vanish":                   Vanished("public.outbox"),
		"stored-deletion":               store.DoubtError(deleted.Reason),
		"stored-doubt":                  store.DoubtError("an event of public.outbox has no position"),
		"renamed-or-copied":             newRelay(peer{Resumable: true}),
		"renamed-with-slot":             newRelay(peer{Resumable: true, HasSlot: true}),
		"renamed-without-checkpoint":    newRelay(peer{HasSlot: true}),
		"beside-running-relay":          newRelay(peer{Running: true}),
	} {
		printed.Golden(t, name, err.Error())
	}
}
