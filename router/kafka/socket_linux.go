package kafka

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// socket reads and writes without telling the runtime, which it need not, because these calls never block. Told of a
// call, an idle runtime wakes a thread to keep an eye on it: that was a third of what a live relay cost.
type socket struct {
	net.Conn
	raw syscall.RawConn
}

func newSocket(conn *net.TCPConn) (net.Conn, error) {
	raw, err := conn.SyscallConn()
	return &socket{conn, raw}, err
}

// Read implements net.Conn.
func (s *socket) Read(p []byte) (int, error) {
	n, err := s.call("read", syscall.SYS_READ, s.raw.Read, p)
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn. It must be called from one goroutine at a time.
func (s *socket) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = s.call("write", syscall.SYS_WRITE, s.raw.Write, p[written:])
		written += n
	}
	return written, err
}

// call makes one system call, as soon as the socket is ready for it. Its errors are those of a net.TCPConn.
func (s *socket) call(name string, trap uintptr, whenReady func(func(fd uintptr) bool) error, p []byte) (int, error) {
	var n uintptr
	var errno syscall.Errno
	err := whenReady(func(fd uintptr) bool {
		for errno = syscall.EINTR; errno == syscall.EINTR; {
			n, _, errno = syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
		}
		return errno != syscall.EAGAIN
	})
	if err == nil && errno == 0 {
		return int(n), nil
	}
	if waiting, ok := errors.AsType[*net.OpError](err); ok { // the deadline, or it is closed
		err = waiting.Err
	} else if err == nil {
		err = os.NewSyscallError(name, errno)
	}
	return 0, &net.OpError{Op: name, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: err}
}

// sendQueueEmpty reports whether the peer has acknowledged every byte. In doubt it returns false.
func sendQueueEmpty(conn *net.TCPConn) (empty bool) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		queued, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		empty = err == nil && queued == 0
	})
	return err == nil && empty
}
