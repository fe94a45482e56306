package rowlimit

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
)

// Message framing of the PostgreSQL protocol.
const (
	dataRow    = 'D'
	copyData   = 'd'
	lengthSize = 4
	headerSize = 1 + lengthSize
)

// Reader filters the messages of a PostgreSQL server. One Read returns at most one message,
// and reading can resume after a timeout.
type Reader struct {
	// Limit is the size in bytes above which a row is shrunk; 0 disables the filter.
	Limit int

	in        *bufio.Reader
	passing   int         // bytes of the current message that are still to be passed through
	shrinking *shrinker   // the oversized message that is being read
	out       net.Buffers // what remains of it
	original  int
}

// NewReader returns a Reader for the decrypted stream of a new connection.
func NewReader(in io.Reader) *Reader {
	const serverSendBuffer = 8 << 10
	return &Reader{in: bufio.NewReaderSize(in, serverSendBuffer)}
}

// Oversized returns the original size of the latest message if it exceeded Limit, or 0.
func (r *Reader) Oversized() int { return r.original }

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if r.passing == 0 && r.shrinking == nil && len(r.out) == 0 {
		if err := r.beginMessage(); err != nil {
			return 0, err
		}
	}
	if r.passing > 0 {
		n, err := r.in.Read(p[:min(len(p), r.passing)])
		r.passing -= n
		return n, err
	}
	if r.shrinking != nil {
		if err := r.shrinking.readFrom(r.in); err != nil {
			return 0, err
		}
		r.out, r.shrinking = r.shrinking.message(), nil
	}
	n, _ := r.out.Read(p) // the only error is io.EOF, at the end of the message
	return n, nil
}

func (r *Reader) beginMessage() error {
	header, err := r.in.Peek(headerSize)
	if err != nil {
		return err
	}
	kind := header[0]
	size := max(0, int(int32(binary.BigEndian.Uint32(header[1:])))-lengthSize)
	if r.Limit == 0 || size <= r.Limit || kind != dataRow && kind != copyData {
		r.passing, r.original = headerSize+size, 0
		return nil
	}
	r.shrinking, r.original = newShrinker(kind, size, r.Limit), size
	_, err = r.in.Discard(headerSize)
	return err
}
