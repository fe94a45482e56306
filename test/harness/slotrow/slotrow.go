// Package slotrow gives a relay the record of its slot, and nothing else of what -setup creates. It is for tests of what a
// relay does with a role, a table or a publication that the setup would repair or reject. Other tests run -setup.
package slotrow

import (
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// SQL returns the statements that create the progress table and a slot's row, for a relay with any role.
// The row does not prove a first start.
func SQL(slot string) string {
	store := progress.Store{Table: progress.DefaultProgress, Relay: slot}
	return progress.CreateSQL(store.Table) + "\n" + store.AddSlotRowSQL("false") + ";\nGRANT SELECT, UPDATE ON " + store.Table.SQL() + " TO PUBLIC"
}
