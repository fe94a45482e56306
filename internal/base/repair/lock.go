package repair

// LockTimeout bounds the wait for a lock behind which the application's statements would queue.
const LockTimeout = "2s"

// WithLockTimeout wraps a statement that locks a table, for an operator to run. The timeout ends with it,
// so that it does not interrupt a later concurrent index build.
func WithLockTimeout(statement string) string {
	return "BEGIN; SET LOCAL lock_timeout = '" + LockTimeout + "'; " + statement + "; COMMIT"
}
