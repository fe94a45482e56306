// Package rowlimit keeps oversized rows out of memory.
//
// pgx reads each protocol message whole, and a row can have a gigabyte. A Reader sits below
// pgx and discards the largest values of such a row while they arrive, leaving a placeholder
// for each. The rest of the row survives, so the relay can name or skip the event, and can
// still send it if the record does not use those columns.
//
// Whatever puts a column value into a record must call Check first.
package rowlimit

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// magic starts a placeholder. PostgreSQL's text output never contains a zero byte; the random
// part rules out the binary content of a logical message.
var magic = "\x00" + rand.Text()

func placeholder(size int) []byte {
	return binary.BigEndian.AppendUint32([]byte(magic), uint32(size))
}

// Error reports a value that was discarded.
type Error struct {
	Size int // bytes, as PostgreSQL sent it
}

func (e *Error) Error() string {
	return fmt.Sprintf("its %d bytes make the row larger than %s", e.Size, repair.Option("max.row.size"))
}

// Check returns an *Error if value is a placeholder.
func Check(value []byte) error {
	if len(value) != len(magic)+4 || string(value[:len(magic)]) != magic {
		return nil
	}
	return &Error{Size: int(binary.BigEndian.Uint32(value[len(magic):]))}
}
