package dbstate

// AgeSQL returns the age of a transaction id as a bigint that keeps growing for almost 2^32 transactions.
//
// A row keeps its xmin when it is frozen, so PostgreSQL's age() of it turns negative after 2^31 transactions. But age() is
// also negative for a transaction that began after the current one. So the ages down to -2^24 stay negative.
func AgeSQL(xid string) string {
	return "(((pg_catalog.age(" + xid + ") + 16777216::int8) & 4294967295) - 16777216)"
}

// OldestFirstSQL sorts the rows of a snapshot by descending AgeSQL, in a form that is short enough for a printed command.
const OldestFirstSQL = "age(xmin) >= 0, age(xmin) DESC"
