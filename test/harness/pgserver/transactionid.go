package pgserver

import (
	"context"
	"strconv"
)

// SetNextTransactionID restarts the server with another next transaction id, which must be a multiple of 2^20, the
// size of a segment of pg_xact. Only frozen rows stay readable, and no replication slot stays usable.
func (s *Server) SetNextTransactionID(ctx context.Context, next uint64) error {
	if err := s.Stop(ctx, Fast); err != nil {
		return err
	}
	epoch, xid := strconv.FormatUint(next>>32, 10), strconv.FormatUint(uint64(uint32(next)), 10)
	if err := s.runProgram(ctx, "pg_resetwal", "-e", epoch, "-x", xid, "-u", xid, s.DataDir()); err != nil {
		return err
	}
	return s.Start(ctx)
}
