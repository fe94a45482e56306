package rowlimit_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/internal/postgres/rowlimit"
)

// flakyReader returns short reads and timeouts.
type flakyReader struct {
	in     io.Reader
	random *rand.Rand
}

func (f flakyReader) Read(p []byte) (int, error) {
	if f.random.IntN(3) == 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return f.in.Read(p[:min(len(p), 1<<f.random.IntN(13))])
}

func randomRow(random *rand.Rand) [][]byte {
	row := make([][]byte, 1+random.IntN(6))
	for i := range row {
		if random.IntN(5) > 0 {
			row[i] = bytes.Repeat([]byte{byte('a' + i)}, random.IntN(1<<random.IntN(18)))
		}
	}
	return row
}

func TestOnlyLargeValuesOfOversizedRowsAreReplaced(t *testing.T) {
	t.Parallel()
	const limit = 30_000
	random := rand.New(rand.NewPCG(1, 2))
	var stream bytes.Buffer
	reader := rowlimit.NewReader(flakyReader{&stream, random})
	reader.Limit = limit
	frontend := pgproto3.NewFrontend(reader, io.Discard)
	frontend.SetMaxBodyLen(limit + 6*1024)
	backend := pgproto3.NewBackend(nil, &stream)
	rows := make([][][]byte, 500)
	for i := range rows {
		rows[i] = randomRow(random)
		backend.Send(&pgproto3.DataRow{Values: rows[i]})
	}
	if err := backend.Flush(); err != nil {
		t.Fatal(err)
	}

	for n, row := range rows {
		message, err := frontend.Receive()
		for errors.Is(err, os.ErrDeadlineExceeded) {
			message, err = frontend.Receive()
		}
		got, ok := message.(*pgproto3.DataRow)
		if !ok || len(got.Values) != len(row) {
			t.Fatalf("row %d: got %T, %v", n, message, err)
		}
		size := 2 + 4*len(row) + len(bytes.Join(row, nil))
		for i, want := range row {
			discarded, ok := errors.AsType[*rowlimit.Error](rowlimit.Check(got.Values[i]))
			if ok && (discarded.Size != len(want) || size <= limit || len(want) < limit/7) {
				t.Errorf("row %d of %d bytes: value of %d bytes: %v", n, size, len(want), discarded)
			}
			if !ok && (!bytes.Equal(got.Values[i], want) || (got.Values[i] == nil) != (want == nil)) {
				t.Errorf("row %d: value %d changed", n, i)
			}
		}
	}
}

func TestMalformedRowIsAnError(t *testing.T) {
	t.Parallel()
	for name, message := range map[string]string{
		"value longer than the row": "D\x00\x00\x00\x0c\x00\x01\x00\x00\x00\x09ab",
		"bytes after the row":       "D\x00\x00\x00\x0c\x00\x01\x00\x00\x00\x01ab",
	} {
		reader := rowlimit.NewReader(bytes.NewBufferString(message))
		reader.Limit = 1
		if out, err := io.ReadAll(reader); err == nil || len(out) > 0 {
			t.Errorf("%s: got %q, %v", name, out, err)
		}
	}
}
