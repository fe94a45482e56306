package pgsession_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func summarize(values [][]byte) (text string) {
	for _, value := range values {
		text += fmt.Sprint(value == nil, len(value), crc32.ChecksumIEEE(value), " ")
	}
	return text
}

func readAll(ctx context.Context, conn *pgx.Conn, sql string) (rows []string, err error) {
	err = pgsession.Tx{Isolation: pgx.RepeatableRead}.Run(ctx, conn, func(ctx context.Context) error {
		return pgsession.ReadRows(ctx, conn, sql, func(values [][]byte) error {
			rows = append(rows, summarize(values))
			return nil
		})
	})
	return rows, err
}

// Runs of large rows after runs of small ones overflow a batch.
func TestReadRowsEqualsAPlainQuery(t *testing.T) {
	t.Parallel()
	for name, roundTrip := range map[string]time.Duration{"near": 0, "distant": 20 * time.Millisecond} {
		t.Run(name, func(t *testing.T) { testReadRowsEqualsAPlainQuery(t, roundTrip) })
	}
}

// distant returns the address of a database behind a link with the given round-trip time.
func distant(t *testing.T, db *pgtest.DB, roundTrip time.Duration) (dsn string) {
	t.Helper()
	server := fmt.Sprintf("127.0.0.1:%d", db.Server.Port())
	proxy, err := faultproxy.ListenWide(server)
	must(t, err)
	t.Cleanup(func() { must(t, proxy.Close()) })
	proxy.Set(faultproxy.ToServer, faultproxy.Faults{Delay: roundTrip})
	return strings.Replace(db.DSN, server, proxy.Addr(), 1)
}

// fetchCounter records how many FETCH statements were in flight at most.
type fetchCounter struct {
	net.Conn
	inFlight, most atomic.Int64
	roundTrips     atomic.Int64 // that began with no FETCH in flight
}

func (c *fetchCounter) Write(p []byte) (int, error) {
	if c.inFlight.Load() == 0 {
		c.roundTrips.Add(1)
	}
	c.most.Store(max(c.most.Load(), c.inFlight.Add(int64(bytes.Count(p, []byte("FETCH"))))))
	return c.Conn.Write(p)
}

func (c *fetchCounter) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.inFlight.Add(-int64(bytes.Count(p[:n], []byte("FETCH")))) // the command tag
	return n, err
}

func TestReadRowsFillsALongRoundTrip(t *testing.T) {
	t.Parallel()
	config, err := pgx.ParseConfig(distant(t, pgtest.NewDB(t), 80*time.Millisecond))
	must(t, err)
	counter := new(fetchCounter)
	config.AfterNetConnect = func(_ context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) {
		counter.Conn = conn
		return counter, nil
	}
	conn, err := pgx.ConnectConfig(t.Context(), config)
	must(t, err)
	defer pgsession.Close(conn) //nolint:errcheck // the test is over
	rows, err := readAll(t.Context(), conn, `SELECT repeat('x', 10000) FROM generate_series(1, 1500)`)
	if most := counter.most.Load(); err != nil || len(rows) != 1500 || most < 16 || most > 32 {
		t.Errorf("got %d rows with up to %d requests in flight, want enough for 100 MB/s in bounded memory: %v", len(rows), most, err)
	}

	// The small rows lead to a FETCH of all the large ones, whose 30 MB are discarded and read again.
	counter.inFlight.Store(0)
	counter.roundTrips.Store(0)
	rows, err = readAll(t.Context(), conn, `SELECT repeat('x', CASE WHEN n <= 100 THEN 1 ELSE 10000 END) FROM generate_series(1, 3100) n`)
	if trips := counter.roundTrips.Load(); err != nil || len(rows) != 3100 || trips > 20 {
		t.Errorf("got %d rows of uneven size in %d round trips: %v", len(rows), trips, err)
	}
}

func testReadRowsEqualsAPlainQuery(t *testing.T, roundTrip time.Duration) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE sizes (id serial, size int)`)
	conn := connect(t, distant(t, db, roundTrip), "reader")
	const sql = `SELECT id, repeat('x', size), '', NULL FROM sizes`
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 0))
		var sizes []int
		for range seed {
			sizes = append(sizes, slices.Repeat([]int{random.IntN(50)}, random.IntN(700))...)
			sizes = append(sizes, slices.Repeat([]int{200_000 << random.IntN(4)}, 1+random.IntN(4))...)
		}
		db.Exec(t, `TRUNCATE sizes`)
		db.Exec(t, `INSERT INTO sizes (size) SELECT unnest($1::int[])`, sizes)
		for _, order := range []string{"", " ORDER BY id / 10 DESC"} {
			plain := conn.PgConn().ExecParams(t.Context(), sql+order, nil, nil, nil, nil)
			var want []string
			for plain.NextRow() {
				want = append(want, summarize(plain.Values()))
			}
			_, err := plain.Close()
			must(t, err)
			got, err := readAll(t.Context(), conn, sql+order)
			must(t, err)
			if !slices.Equal(got, want) || len(got) != len(sizes) {
				t.Errorf("seed %d%s: the %d rows differ from the query's %d", seed, order, len(got), len(want))
			}
		}
	}
}

func TestReadRowsRejectsUnstableRows(t *testing.T) {
	t.Parallel()
	conn := connect(t, pgtest.NewDB(t).DSN, "reader")
	// The size of the first FETCH depends on the round-trip time. Rows that exceed a batch are read twice whatever it is.
	_, err := readAll(t.Context(), conn, `SELECT random(), repeat('x', CASE WHEN i > 1 THEN 1100000 END) FROM generate_series(1, 9) i`)
	if !errors.Is(err, pgsession.ErrUnstableRows) {
		t.Errorf("got %v", err)
	}
}

func TestReadRowsRestoresTheIdleLimitAndStopsOnAnError(t *testing.T) {
	t.Parallel()
	conn := connect(t, pgtest.NewDB(t).DSN, "reader")
	begin(t, conn, pgsession.Tx{Settings: pgsession.Settings{pgsession.IdleInTransaction: "0"}}, `SELECT`)
	must(t, pgsession.ReadRows(t.Context(), conn, `SELECT`, func([][]byte) error { return nil }))
	var limit string
	must(t, conn.QueryRow(t.Context(), `SHOW `+pgsession.IdleInTransaction).Scan(&limit))
	calls, stop := 0, errors.New("stop")
	err := pgsession.ReadRows(t.Context(), conn, largeSQL, func([][]byte) error {
		calls++
		return stop
	})
	if limit != "0" || err != stop || calls != 1 {
		t.Errorf("the limit is %s, and %d calls ended with %v", limit, calls, err)
	}
}
