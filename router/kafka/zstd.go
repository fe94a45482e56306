package kafka

import (
	"net"
	"sync"
	"sync/atomic"
)

// zstdEncoder lets one request be compressed at a time. sarama would create an encoder of more than
// 10 MB for each broker that it writes to concurrently, and its encoders are shared by the process.
var zstdEncoder sync.Mutex

// zstdTurn is a connection's hold on zstdEncoder. sarama encodes and writes in one call, so the
// turn ends at the first write: a broker that does not read must not block the others.
type zstdTurn struct {
	needed bool // set before the connection is dialed
	held   atomic.Bool
}

func (z *zstdTurn) acquire() {
	if z.needed {
		zstdEncoder.Lock()
		z.held.Store(true)
	}
}

func (z *zstdTurn) release() {
	if z.held.Swap(false) {
		zstdEncoder.Unlock()
	}
}

// watch returns a socket whose writes end the turn.
func (z *zstdTurn) watch(socket net.Conn) net.Conn {
	if !z.needed {
		return socket
	}
	return &zstdSocket{Conn: socket, turn: z}
}

type zstdSocket struct {
	net.Conn
	turn *zstdTurn
}

func (s *zstdSocket) Write(p []byte) (int, error) {
	s.turn.release()
	return s.Conn.Write(p)
}
