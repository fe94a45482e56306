package pgsession

import (
	"bytes"
	"context"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// Call returns the text result of a function without arguments. It sends the protocol's FunctionCall
// message, which bypasses the executor and so costs the server less than a prepared statement. The connection
// must be direct and idle. Unless the error is the server's, the connection is closed afterwards.
func Call(ctx context.Context, conn *pgconn.PgConn, function uint32) ([]byte, error) {
	conn.Frontend().Send(&pgproto3.FunctionCall{Function: function})
	err := conn.Frontend().Flush() // does not block, because the server has read all earlier requests
	var result []byte
	var callErr error
	for err == nil {
		var message pgproto3.BackendMessage
		message, err = conn.ReceiveMessage(ctx)
		switch message := message.(type) {
		case *pgproto3.FunctionCallResponse:
			result = bytes.Clone(message.Result)
		case *pgproto3.ErrorResponse:
			callErr = pgconn.ErrorResponseToPgError(message)
		case *pgproto3.ReadyForQuery:
			return result, callErr
		}
	}
	// A late response must not be mistaken for that of the next request.
	conn.Close(ctx) //nolint:errcheck // the first error is the cause
	return nil, err
}
