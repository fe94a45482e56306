package replication

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// maxMessage bounds what is read into memory as a whole: a row as PostgreSQL writes it,
// where a bytea takes two bytes for one. No topic takes an event of that size unless
// somebody has raised its limit a hundredfold.
const maxMessage = 128 << 20

// rowHeader is what a message of a row begins with: its letter and the table's oid.
const rowHeader = 1 + 4

// feed is what pgproto3 reads from, above TLS. It knows where the last read went.
type feed struct {
	io.Reader
	last []byte
}

func (f *feed) Read(p []byte) (int, error) {
	n, err := f.Reader.Read(p)
	f.last = p[:n]
	return n, err
}

// frontend is pgconn's hook for the reader of the protocol.
func (f *feed) frontend(r io.Reader, w io.Writer) *pgproto3.Frontend {
	*f = feed{Reader: r}
	return pgproto3.NewFrontend(f, w)
}

// long deals with a row whose length, which comes before it, shows that it does not fit into
// memory: reading it would have the process killed, at each start again. A publication of all
// tables sends those of others too, and these are passed by.
func (s *Stream) long(size int) error {
	// pgproto3 has taken the length alone. What else it has read came with the last read.
	feed := &s.wire.feed
	head := feed.last[len(feed.last)-s.conn.Frontend().ReadBufferLen():]
	read := len(head)
	if read < xlogHeader+rowHeader {
		head = append(make([]byte, 0, xlogHeader+rowHeader), head...)
		read = xlogHeader + rowHeader
		if _, err := io.ReadFull(feed, head[len(head):read]); err != nil {
			return fmt.Errorf("read from slot %q: %w", s.slot, err)
		}
		head = head[:read]
	}
	if s.dec.wants(head[xlogHeader:]) {
		return s.refuseLong(size)
	}
	// The rest is read past pgproto3, which begins anew behind it.
	idle, err := s.conn.Hijack()
	if err == nil {
		s.conn, err = pgconn.Construct(idle)
	}
	if err != nil {
		return fmt.Errorf("pass a row of %d MB by: %w", size>>20, err)
	}
	s.passing = size - read
	return nil
}

// pass reads on in what is passed by, until it ends or the next tick is due.
func (s *Stream) pass() (due bool, err error) {
	n, err := io.CopyN(io.Discard, &s.wire.feed, int64(s.passing))
	s.passing -= int(n)
	if due = errors.Is(err, os.ErrDeadlineExceeded); due || err == nil {
		return due, nil
	}
	return false, fmt.Errorf("read from slot %q: %w", s.slot, err)
}

func (s *Stream) refuseLong(size int) error {
	commit := s.dec.begin.CommitLSN
	return human("row_too_large", fmt.Errorf("read from slot %q: a row of transaction %s has %d MB, and %d MB are the most that the relay takes. %s", s.slot, commit, size>>20, maxMessage>>20, s.lastResort()))
}
