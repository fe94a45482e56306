package faultproxy

import (
	"bytes"
	"sync/atomic"
)

// session is what a link has seen of PostgreSQL's protocol, for SetSQL.
type session struct {
	replication   atomic.Bool
	inTransaction atomic.Bool
}

// observe takes the result of one read. The first of a client has its startup parameters, and the last
// of each response ends with ReadyForQuery and the transaction status.
func (s *session) observe(way Direction, data []byte, first bool) {
	const readyForQuery, idle = "Z\x00\x00\x00\x05", 'I'
	switch last := len(data) - 1; {
	case way == ToServer && first:
		s.replication.Store(bytes.Contains(data, []byte("\x00replication\x00")))
	case way == ToClient && last > 0 && bytes.HasSuffix(data[:last], []byte(readyForQuery)):
		s.inTransaction.Store(data[last] != idle)
	}
}

func (s *session) suffers(f Faults) bool {
	return f != (Faults{}) && !s.replication.Load() && (!f.Stall || !s.inTransaction.Load())
}
