package faultproxy

import (
	"bytes"
	"sync/atomic"
)

// The last message of each response of PostgreSQL is ReadyForQuery, which ends with the transaction status.
const (
	readyForQuery = "Z\x00\x00\x00\x05"
	idle          = 'I'
)

// BeforeIdleResponse calls hold before the proxy passes on a response of PostgreSQL that leaves no transaction open. Whatever
// the client has asked for is committed by then, but the client does not learn that until hold returns. The connections
// call hold concurrently, and must not use TLS. Close waits for those calls.
func (p *Proxy) BeforeIdleResponse(hold func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hold = hold
}

// holdIfIdle applies BeforeIdleResponse to the result of one read from the server.
func (p *Proxy) holdIfIdle(data []byte) {
	p.mu.Lock()
	hold := p.hold
	p.mu.Unlock()
	if hold != nil && bytes.HasSuffix(data, []byte(readyForQuery+string(idle))) {
		hold()
	}
}

// session is what a link has seen of PostgreSQL's protocol, for SetSQL.
type session struct {
	replication   atomic.Bool
	inTransaction atomic.Bool
}

// observe takes the result of one read. The first of a client has its startup parameters, and the last
// of each response ends with ReadyForQuery and the transaction status.
func (s *session) observe(way Direction, data []byte, first bool) {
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
