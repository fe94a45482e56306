// Package snapshotsql builds the queries of a snapshot, so that -check tests the same text that the relay runs.
// In each function, from is the table as a FROM clause names it.
package snapshotsql

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Rows selects the chosen rows.
func Rows(rel *schema.Relation, from string, chosen replication.Selection) string {
	return selectSQL(rel, from) + chosen.SQL("")
}

// Estimate is Rows without columns. Before a stream's snapshot, its plan gives the number of rows.
func Estimate(from string, chosen replication.Selection) string {
	return "SELECT FROM " + from + chosen.SQL("")
}

// OlderRows selects the chosen rows up to the position at which polling begins.
func OlderRows(rel *schema.Relation, from string, chosen replication.Selection, position string, done int64) string {
	return selectSQL(rel, from) + chosen.ByPosition(position).SQL(fmt.Sprintf("%s <= %d", replication.Quote(position), done))
}

func selectSQL(rel *schema.Relation, from string) string {
	return "SELECT " + replication.ColumnsSQL(rel) + " FROM " + from
}
