package start

import "cmp"

var stepDescriptions = map[Step]string{
	Done:            "exit, because no snapshot is needed",
	MakePublication: "create the publication",
	MakeSlot:        "create the slot",
	NoteSlot:        "record the slot in the publication's comment",
	MakeFailover:    "enable failover for the slot",
	ProveHistory:    "verify that the server still has the last confirmed transaction",
	TakeLock:        "acquire the snapshot lock",
	DropSlots:       "drop the unusable slot",
	MakeMarker:      "create the snapshot's marker slot",
	CopyMarker:      "create the slot at the marker's position",
}

// Description explains the step to an operator. Unlike the Step's value, it may change.
func (s Step) Description() string { return cmp.Or(stepDescriptions[s], string(s)) }
