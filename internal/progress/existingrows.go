package progress

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// AboutExistingRows is the reason of RequireSnapshotMode's error, and the name of its finding.
const AboutExistingRows = "existing_rows"

// AwaitsChoiceMessage is logged with that reason by a relay that keeps sending its other tables.
const AwaitsChoiceMessage = "the events of a table wait for a choice about its existing rows"

// RequireSnapshotMode returns the error that stops a first start which would pass over the rows of some tables, or nil if
// there are no such tables. No default is safe: sending the rows may replay a history that another program has delivered,
// and rows that are sent after the first start follow newer events of their keys.
func RequireSnapshotMode(tables []dbstate.Name) error {
	if len(tables) == 0 {
		return nil
	}
	return ChooseSnapshotMode(tables).Problem()
}

// AskAboutWithheld is RequireSnapshotMode for a relay that has run, and polls its other tables. untilSlot says that it would stream next.
func AskAboutWithheld(tables []dbstate.Name, untilSlot bool) error {
	if len(tables) == 0 {
		return nil
	}
	choice := ChooseSnapshotMode(tables)
	choice.Details = []string{"The new rows of such a table wait until you choose and restart the relay"}
	if untilSlot {
		choice.Details = append(choice.Details, "Until then, the relay keeps polling, and its slot retains WAL")
	}
	return choice.Problem()
}

// ChooseSnapshotMode returns the procedure of RequireSnapshotMode, for a caller that has more to say. Its first alternative sends the rows.
func ChooseSnapshotMode(tables []dbstate.Name) *repair.Procedure {
	which := tables[0].String()
	if len(tables) > 1 {
		which += fmt.Sprintf(" and %d more", len(tables)-1)
	}
	return &repair.Procedure{
		Cause: errclass.Configuration.Problem(AboutExistingRows, "the relay cannot tell whether the existing rows of %s were already sent", which),
		Alternatives: []repair.Step{
			repair.Do("To send them before any new event, set " + repair.Setting("snapshot.mode", "initial")).WithUnsortedSnapshot(),
			repair.Do("To leave them unsent, set " + repair.Setting("snapshot.mode", "no_data")),
		},
		Link: "docs/setup.md#existing-rows",
	}
}
