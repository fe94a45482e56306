package repair

// Polling, slot recovery and resending read the table, so they miss the events of a writer that deletes each row in the
// transaction that inserts it. No message may recommend them without saying so.
const (
	// IfRowsAreKept is the condition of every recommendation of polling or slot recovery.
	IfRowsAreKept = "if every writer keeps its rows"
	// DeletingWritersGuide is the manual's section for the other writers, and for logical messages.
	DeletingWritersGuide = "docs/recovery.md#writers-that-delete-their-rows"
)
