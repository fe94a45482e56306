package replication

import (
	"fmt"
)

// maxMessage bounds what is read into memory as a whole: a row as PostgreSQL writes it,
// where a bytea takes two bytes for one.
const maxMessage = 128 << 20

// checkRowSize stops at an oversized row if the Handler has not opted in to placeholders with
// Config.MaxRowBytes. Rows of tables that it does not want are skipped as usual.
func (s *Stream) checkRowSize(msg []byte) error {
	if s.cfg.MaxRowBytes > 0 || s.wire.rows.Oversized() == 0 || !s.dec.wants(msg) {
		return nil
	}
	return s.refuseLong(s.wire.rows.Oversized())
}

func (s *Stream) refuseLong(size int) error {
	return human("row_too_large", s.skipTransaction(fmt.Errorf("read from slot %q: a row of transaction %s is %d MB, above the limit of %d MB",
		s.slot, s.dec.begin.CommitLSN, size>>20, maxMessage>>20)))
}
