package topicadvice

import "strings"

// These parts of the producer's hints tell the operator to update the event's row.
const (
	CorrectTopic     = "correct the value that selects the topic, or the routing options"
	CorrectPartition = "correct the partition column, or "
	CorrectTimestamp = "correct the timestamp column, which is read as UTC, so that a local time can be hours ahead.\nTo let the waiting events through, "
)

// ForStreamedRow returns what remains of a hint for an event that is read from the WAL, where an update cannot change it.
// The result is "" if nothing remains.
func ForStreamedRow(hint string) string {
	if rest, found := strings.CutPrefix(hint, CorrectTimestamp); found {
		return rest + ". The timestamp column is read as UTC, so a writer's local time can be hours ahead"
	}
	return strings.TrimPrefix(strings.TrimPrefix(hint, CorrectTopic), CorrectPartition)
}
