package dbstate

import (
	"slices"
	"strings"
)

// The setup marks an outbox with a line in the table's comment. Unlike the publication, the slot and the
// progress table, that line is part of every dump of the outbox.
const (
	MarkPrefix = "Relayed by outbox-relay with slot.name " // followed by the name and markSuffix
	markSuffix = "."
)

// Mark returns the line that says that a relay was set up for a table.
func Mark(relay string) string { return MarkPrefix + relay + markSuffix }

// MarkedBy returns the relays that were set up for the table. It needs Details.Access.
func (t *Table) MarkedBy() (relays []string) {
	for line := range strings.Lines(t.Access.Comment) {
		if name, found := strings.CutPrefix(strings.TrimSpace(line), MarkPrefix); found {
			relays = append(relays, strings.TrimSuffix(name, markSuffix))
		}
	}
	return relays
}

// HasMark reports whether the relay was set up for the table, perhaps in another database. It needs Details.Access.
func (t *Table) HasMark(relay string) bool { return slices.Contains(t.MarkedBy(), relay) }
