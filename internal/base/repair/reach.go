package repair

import "fmt"

// Some repairs reach beyond the relay: a role spans the server, and other programs may read the relay's publication.
// Each such repair is introduced by one sentence from this file, which offers the narrow way first.

// BypassHazard precedes the advice to give a role BYPASSRLS.
const BypassHazard = "If anything else uses this role, configure a separate role first, because BYPASSRLS turns off the policies of all tables for it"

// BypassRLS returns a problem that exempting a role from row-level security fixes.
func BypassRLS(cause error, role string) *Problem {
	return &Problem{Err: fmt.Errorf("%w. %s", cause, BypassHazard), SQL: []string{"ALTER ROLE " + quote(role) + " BYPASSRLS"}}
}

// RoleHazard precedes a repair that widens what a role may do.
const RoleHazard = "If anything else uses this role, configure a separate role instead, because the change applies to all of its users"

// ForEveryUser adds RoleHazard to the cause of a problem.
func ForEveryUser(cause error) error { return fmt.Errorf("%w. %s", cause, RoleHazard) }

// OwnPublicationPage describes how a relay leaves a publication that others read.
const OwnPublicationPage = "docs/setup.md#a-publication-of-its-own"

// ForEveryReader completes the cause of a problem whose repair changes what the relay's publication sends.
func ForEveryReader(cause error) error {
	return fmt.Errorf("%w. If anything else reads this publication, give the relay its own instead (%s), because the change affects every reader",
		cause, OwnPublicationPage)
}

// SharedTables says, before the setup, that new tables would enter a publication that something else may read.
func SharedTables(publication, tables string) string {
	return SharedNewTables(publication, tables) + ". Alternatively, before the setup, give it a publication that lists only the tables that it needs"
}

// SharedNewTables is SharedTables during the setup. Another publication would come too late, because it cannot decode older changes.
func SharedNewTables(publication, tables string) string {
	return "publication " + publication + " also includes " + tables + ". A subscriber stops at their first change unless it has them, " +
		"so create them there and refresh its subscription"
}

// SharedColumn says that new columns enter a publication that something else may read.
func SharedColumn(publication, columns string) string {
	return "publication " + publication + " also includes " + columns + ". A subscriber stops at the table's next change unless it has that too, " +
		"so add it there"
}

// SubscriberComment begins a script that creates tables or adds columns. The script may run in another database than the one
// for which it was printed, so the comment names no publication.
const SubscriberComment = `-- A publication FOR ALL TABLES or FOR TABLES IN SCHEMA, even the relay's own, also sends new tables to its other readers, and a
-- publication of a table sends its new columns. A subscriber stops until it has them too. So first give it a publication that lists
-- only the tables that it needs, or make the same changes there.
`

// NewPublicationHazard returns the risk of creating the relay's publication under a name, or "". All of Debezium's
// connectors use one name by default, and a connector that finds that publication does not check what it publishes.
func NewPublicationHazard(name string) string {
	if name != "dbz_publication" {
		return ""
	}
	return fmt.Sprintf("publication %q is created without deletes, and by default without updates. Debezium's connectors share that name by default, "+
		"so another connector would adopt it and miss those changes; unless only the relay will read it, set %s to another name", name, Option("publication.name"))
}

// StateTableHazard precedes SQL that creates or extends the progress table or the pruner's table.
const StateTableHazard = "If a subscriber's publication includes this table, as one FOR ALL TABLES does, make the same change there first"
