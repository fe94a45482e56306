//go:build !linux

package kafka

import "net"

// newSocket leaves conn as it is: elsewhere a live relay wakes up more often.
func newSocket(conn *net.TCPConn) (net.Conn, error) { return conn, nil }

// sendQueueEmpty returns false, because only Linux is queried for unacknowledged bytes.
func sendQueueEmpty(*net.TCPConn) bool { return false }
