// Package visibility tells whether other connections can see a committed transaction yet.
//
// PostgreSQL decodes a transaction once its commit record is flushed. It makes the transaction
// visible only after the synchronous standbys have confirmed it, and until then a failover can
// discard it.
package visibility

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
)

// Snapshot is a result of pg_current_snapshot(). In the zero value, no transaction has ended.
//
// Logical replication sends only the low 32 bits of an id, so ids are compared as PostgreSQL
// does it, modulo 2³². Discard a Snapshot long before 2³¹ further transactions can have run.
type Snapshot struct {
	taken   bool
	xmin    uint32
	xmax    uint32
	running []uint32
}

// Parse replaces the Snapshot with one in the form xmin:xmax:xid,xid,...
func (s *Snapshot) Parse(text []byte) error {
	*s = Snapshot{running: s.running[:0]}
	xmin, rest, _ := bytes.Cut(text, []byte(":"))
	xmax, running, valid := bytes.Cut(rest, []byte(":"))
	low := func(id []byte) uint32 {
		n, err := strconv.ParseUint(string(id), 10, 64)
		valid = valid && err == nil
		return uint32(n)
	}
	s.xmin, s.xmax = low(xmin), low(xmax)
	if len(running) > 0 {
		for id := range bytes.SplitSeq(running, []byte(",")) {
			s.running = append(s.running, low(id))
		}
	}
	if !valid {
		return fmt.Errorf("invalid snapshot %q", text)
	}
	s.taken = true
	return nil
}

// Ended reports whether a top-level transaction had ended when the Snapshot was taken. One that
// had not can be at or above xmax, and is then not listed as running.
func (s *Snapshot) Ended(xid uint32) bool {
	return s.taken && (precedes(xid, s.xmin) || precedes(xid, s.xmax) && !slices.Contains(s.running, xid))
}

func precedes(a, b uint32) bool { return int32(a-b) < 0 }
