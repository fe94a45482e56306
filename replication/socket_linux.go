package replication

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// socket is a connection whose reader can sleep: what arrives then wakes nobody.
//
// The runtime watches every socket, and one of its threads wakes up for each message, also
// while no goroutine reads. With the server's many small ones that costs more than to read
// them. So this socket is watched by an epoll of its own, in which it can be passed over, and
// the runtime watches that. The timer is the kernel's, because the runtime's last a millisecond
// at least, in which a Unix socket runs full.
type socket struct {
	net.Conn // closed; it knows the addresses
	data     *os.File
	fd       int // of data; to be used by functions of wait only
	watch    *os.File
	wait     syscall.RawConn // for watch; while one of its functions runs, nothing is closed
	silent   bool            // watch passes data over
	timer    *os.File
	alarm    syscall.RawConn // for timer

	// One read: functions are kept because they would be allocated at each.
	buf     []byte
	n       int
	err     syscall.Errno
	attempt func(uintptr) bool
}

// newSocket takes conn over. What is no socket stays as it is, and wakes its reader more often.
func newSocket(conn net.Conn) net.Conn {
	under, ok := conn.(syscall.Conn)
	if !ok {
		return conn
	}
	raw, err := under.SyscallConn()
	if err != nil {
		return conn
	}
	s := &socket{Conn: conn}
	s.attempt = s.receive
	if controlErr := raw.Control(func(fd uintptr) { err = s.open(fd) }); controlErr != nil || err != nil {
		return conn
	}
	conn.Close() //nolint:errcheck // ends the runtime's watch; data keeps the socket open
	return s
}

// open makes the files. The runtime watches those that do not block, so data must block, and
// reads say for themselves that they will not.
func (s *socket) open(conn uintptr) error {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	timer, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return errors.Join(err, unix.Close(epoll))
	}
	if s.fd, err = unix.FcntlInt(conn, unix.F_DUPFD_CLOEXEC, 0); err != nil {
		return errors.Join(err, unix.Close(epoll), unix.Close(timer))
	}
	timeout := unix.NsecToTimeval(writeTimeout.Nanoseconds())
	err = errors.Join(
		unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, s.fd, &unix.EpollEvent{Events: unix.EPOLLIN}),
		unix.SetsockoptTimeval(s.fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &timeout),
		unix.SetNonblock(epoll, true),
		unix.SetNonblock(s.fd, false),
	)
	s.data, s.watch = os.NewFile(uintptr(s.fd), "socket"), os.NewFile(uintptr(epoll), "epoll")
	s.timer = os.NewFile(uintptr(timer), "timer")
	if err == nil {
		s.alarm, err = s.timer.SyscallConn()
	}
	if err == nil {
		s.wait, err = s.watch.SyscallConn()
	}
	if err != nil {
		s.Close()
	}
	return err
}

// sleep waits for a time above zero. What arrives wakes nobody until a read finds nothing.
func (s *socket) sleep(pause time.Duration) {
	s.silence(true)
	set := false
	s.alarm.Read(func(timer uintptr) (over bool) { //nolint:errcheck // a closed connection fails at the next read
		over, set = set, true
		return over || unix.TimerfdSettime(int(timer), 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(pause.Nanoseconds())}, nil) != nil
	})
}

// silence says whether what arrives wakes nobody.
func (s *socket) silence(on bool) {
	if on == s.silent {
		return
	}
	s.silent = on
	event := unix.EpollEvent{Events: unix.EPOLLIN}
	if on {
		event.Events = 0
	}
	s.wait.Control(func(epoll uintptr) { //nolint:errcheck // a closed connection fails at the next read
		unix.EpollCtl(int(epoll), unix.EPOLL_CTL_MOD, s.fd, &event) //nolint:errcheck // see above
	})
}

// Read implements net.Conn. It must be called from one goroutine.
func (s *socket) Read(p []byte) (int, error) {
	s.buf = p
	if err := s.wait.Read(s.attempt); err != nil {
		return 0, err // the deadline, or it is closed
	}
	if s.err != 0 {
		return 0, &net.OpError{Op: "read", Net: s.RemoteAddr().Network(), Addr: s.RemoteAddr(), Err: os.NewSyscallError("recv", s.err)}
	}
	if s.n == 0 {
		return 0, io.EOF
	}
	return s.n, nil
}

// recv reads what is there, and reports whether that is an answer. The call cannot block, so
// the runtime is not told of it: it would wake a thread to keep an eye on it.
func (s *socket) recv() bool {
	for s.err = unix.EINTR; s.err == unix.EINTR; {
		n, _, err := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(s.fd), uintptr(unsafe.Pointer(unsafe.SliceData(s.buf))), uintptr(len(s.buf)), unix.MSG_DONTWAIT, 0, 0)
		s.n, s.err = int(n), err
	}
	return s.err != unix.EAGAIN
}

// receive is recv; without an answer, it sees to it that the next one wakes the reader.
func (s *socket) receive(epoll uintptr) bool {
	if s.recv() {
		return true
	}
	s.silence(false)
	// What came just now may wake nobody. And gVisor's epoll wakes nobody a second time before it is asked.
	var event unix.EpollEvent
	ready, _, _ := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, epoll, uintptr(unsafe.Pointer(&event)), 1, 0, 0, 0)
	return ready != 0 && s.recv()
}

// Write implements net.Conn. It blocks a thread, for writeTimeout at most: what the reader
// has to say is short.
func (s *socket) Write(p []byte) (int, error) { return s.data.Write(p) }

// unacknowledged returns the bytes in the kernel's send queue, or 0 if that is unknown.
func (s *socket) unacknowledged() (queued int) {
	s.wait.Control(func(uintptr) { //nolint:errcheck // a closed connection fails at the next write
		if n, err := unix.IoctlGetInt(s.fd, unix.SIOCOUTQ); err == nil {
			queued = n
		}
	})
	return queued
}

// Close implements net.Conn.
func (s *socket) Close() error { return errors.Join(s.watch.Close(), s.data.Close(), s.timer.Close()) }

// SetReadDeadline implements net.Conn.
func (s *socket) SetReadDeadline(t time.Time) error { return s.watch.SetReadDeadline(t) }

// SetWriteDeadline implements net.Conn. Every write has the same.
func (s *socket) SetWriteDeadline(time.Time) error { return nil }

// SetDeadline implements net.Conn.
func (s *socket) SetDeadline(t time.Time) error { return s.watch.SetReadDeadline(t) }

// smallBuffers says whether controlReceiveBuffer does anything.
const smallBuffers = true

// controlReceiveBuffer sets a new socket's receive buffer to loopbackBuffer, and limits
// the peer's segments to loopbackSegment. It is best effort: a socket without them is slower.
func controlReceiveBuffer(_, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) {
		if unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, loopbackSegment) == nil {
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, loopbackBuffer) //nolint:errcheck // see above
		}
	})
}
