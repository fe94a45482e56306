package rowlimit

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
)

// alwaysKept is the size up to which a value is never discarded.
const alwaysKept = 1024

var errMalformed = errors.New("malformed oversized message from PostgreSQL")

// shrinker parses one oversized message. A read can time out at any byte, so the parser is a
// chain of steps: each one names the bytes that it needs and the step that follows.
type shrinker struct {
	kind   byte
	unread int // bytes of the message that no step has claimed
	room   int // bytes that may still be kept

	values  []value
	framing []byte // read since the last value

	fill []byte // where the next bytes go
	skip int    // or how many of them are discarded
	next func() // nil at the end
	err  error
}

// value is a length-prefixed value and the bytes that precede its length.
type value struct {
	before []byte
	data   []byte
}

func newShrinker(kind byte, size, limit int) *shrinker {
	s := &shrinker{kind: kind, unread: size, room: limit}
	if kind == dataRow {
		s.columns(s.value, s.end)
	} else {
		s.change()
	}
	return s
}

// readFrom consumes the rest of the message.
func (s *shrinker) readFrom(in *bufio.Reader) error {
	for s.next != nil && s.err == nil {
		n, err := io.ReadFull(in, s.fill)
		s.fill = s.fill[n:]
		if err != nil {
			return err
		}
		n, err = in.Discard(s.skip)
		s.skip -= n
		if err != nil {
			return err
		}
		s.next()
	}
	return s.err
}

// message returns the shrunk message.
func (s *shrinker) message() net.Buffers {
	header := []byte{s.kind, 0, 0, 0, 0}
	parts := net.Buffers{header}
	size := lengthSize + len(s.framing)
	for _, v := range s.values {
		parts = append(parts, binary.BigEndian.AppendUint32(v.before, uint32(len(v.data))), v.data)
		size += len(v.before) + lengthSize + len(v.data)
	}
	binary.BigEndian.PutUint32(header[1:], uint32(size))
	return slices.DeleteFunc(append(parts, s.framing), func(part []byte) bool { return len(part) == 0 })
}

// claim reserves the next n bytes of the message.
func (s *shrinker) claim(n int) bool {
	if s.unread -= n; s.unread < 0 {
		s.err = errMalformed
	}
	return s.err == nil
}

// frame keeps the next n bytes and passes them to then.
func (s *shrinker) frame(n int, then func([]byte)) {
	if !s.claim(n) {
		return
	}
	s.room -= n
	s.framing = append(s.framing, make([]byte, n)...)
	field := s.framing[len(s.framing)-n:]
	s.fill, s.next = field, func() { then(field) }
}

func (s *shrinker) end() {
	if s.unread != 0 {
		s.err = errMalformed
	}
	s.next = nil
}

// columns reads a column count, and then each column with read.
func (s *shrinker) columns(read func(then func()), then func()) {
	s.frame(2, func(count []byte) {
		left := binary.BigEndian.Uint16(count)
		var step func()
		step = func() {
			if left == 0 {
				then()
				return
			}
			left--
			read(step)
		}
		step()
	})
}

// value reads a length, and keeps or discards that many bytes.
func (s *shrinker) value(then func()) {
	s.frame(lengthSize, func(length []byte) {
		s.next = then
		size := int(int32(binary.BigEndian.Uint32(length)))
		if isNull := size < 0; isNull || !s.claim(size) {
			return
		}
		v := value{before: s.framing[:len(s.framing)-lengthSize]}
		if s.makeRoom(size) {
			v.data = make([]byte, size)
			s.fill = v.data
		} else {
			v.data = placeholder(size)
			s.skip = size
		}
		s.room -= len(v.data)
		s.values, s.framing = append(s.values, v), nil
	})
}

// makeRoom reports whether a value can be kept, if necessary by discarding a larger one.
func (s *shrinker) makeRoom(size int) bool {
	if size <= max(s.room, alwaysKept) {
		return true
	}
	largest := &value{}
	for i := range s.values {
		if len(s.values[i].data) > len(largest.data) {
			largest = &s.values[i]
		}
	}
	freed := len(largest.data)
	if freed <= size {
		return false
	}
	largest.data = placeholder(freed)
	s.room += freed - len(largest.data)
	return true
}

// change reads an XLogData message of pgoutput. See "Logical Replication Message Formats" in
// the PostgreSQL documentation.
func (s *shrinker) change() {
	const (
		xlogHeader  = 1 + 8 + 8 + 8
		relationOID = 4
		flagsAndLSN = 1 + 8
	)
	s.frame(xlogHeader+1, func(head []byte) {
		switch head[xlogHeader] {
		case 'I', 'U', 'D':
			s.frame(relationOID, func([]byte) { s.tuples() })
		case 'M':
			s.frame(flagsAndLSN, func([]byte) { s.prefixAndContent() })
		default: // holds no values
			s.frame(s.unread, func([]byte) { s.end() })
		}
	})
}

// tuples reads the old row, the new row, or both.
func (s *shrinker) tuples() {
	if s.unread == 0 {
		s.end()
		return
	}
	s.frame(1, func([]byte) { s.columns(s.tupleColumn, s.tuples) })
}

func (s *shrinker) tupleColumn(then func()) {
	s.frame(1, func(format []byte) {
		if format[0] == 't' {
			s.value(then)
		} else {
			then()
		}
	})
}

func (s *shrinker) prefixAndContent() {
	s.frame(1, func(char []byte) {
		if char[0] == 0 {
			s.value(s.end)
		} else {
			s.prefixAndContent()
		}
	})
}
