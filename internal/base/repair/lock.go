package repair

// LockTimeout bounds the wait for a lock behind which the application's statements would queue.
const LockTimeout = "2s"

// WithLockTimeout wraps a statement that locks a table, for an operator to run. The timeout ends with it,
// so that it does not interrupt a later concurrent index build.
func WithLockTimeout(statement string) string {
	return "BEGIN; SET LOCAL lock_timeout = '" + LockTimeout + "'; " + statement + "; COMMIT"
}

// ReadCommitted wraps a statement that locks a table and then reads it, for an operator to run. At a stricter default
// isolation level, its snapshot would precede the lock, and miss the rows of the writers that it has waited for.
// PostgreSQL rejects the result inside a transaction that already has such a snapshot.
func ReadCommitted(statement string) string {
	return "BEGIN ISOLATION LEVEL READ COMMITTED; " + statement + "; COMMIT"
}
