package rowlimit

import (
	"io"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

const customDataKey = "outbox-relay.rowlimit"

// Filter ties a Reader to one connection.
type Filter struct {
	*Reader
	limit int
}

// Install puts a Reader below the connection that config is about to open. It stays disabled
// until Enable, because only outbox rows may be shrunk.
func Install(config *pgconn.Config, limit int) *Filter {
	f := &Filter{limit: limit}
	config.BuildFrontend = func(in io.Reader, out io.Writer) *pgproto3.Frontend {
		f.Reader = NewReader(in)
		return pgproto3.NewFrontend(f.Reader, out)
	}
	return f
}

// Attach lets Enable find the filter through the open connection.
func (f *Filter) Attach(conn *pgconn.PgConn) { conn.CustomData()[customDataKey] = f }

// Limit returns the size above which Enable would shrink conn's rows, or 0 if there is none.
func Limit(conn *pgconn.PgConn) int {
	if f, ok := conn.CustomData()[customDataKey].(*Filter); ok {
		return f.limit
	}
	return 0
}

// Enable shrinks the oversized rows that conn receives until disable is called. It does
// nothing for a connection without a Filter.
func Enable(conn *pgconn.PgConn) (disable func()) {
	f, ok := conn.CustomData()[customDataKey].(*Filter)
	if !ok {
		return func() {}
	}
	f.Limit = f.limit
	return func() {
		if !conn.IsClosed() { // otherwise pgconn may be draining it in the background
			f.Limit = 0
		}
	}
}
