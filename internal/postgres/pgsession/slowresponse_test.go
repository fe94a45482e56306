package pgsession_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// The proxy buffers each response at once, and takes longer than IdleLimit to pass 3 MB on.
func TestReadRowsThroughASlowTunnel(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	server := fmt.Sprintf("127.0.0.1:%d", db.Server.Port())
	proxy, err := faultproxy.ListenWide(server)
	must(t, err)
	t.Cleanup(func() { must(t, proxy.Close()) })
	proxy.SetBoth(faultproxy.Faults{Delay: 20 * time.Millisecond, BytesPerSecond: 300_000})

	var readers sync.WaitGroup
	defer readers.Wait()
	for name, table := range map[string]struct{ small, large, size int }{
		"rows that grow":                 {100, 1500, 2000},
		"one large row":                  {0, 1, 3_000_000},
		"a large row that is read again": {1, 1, 3_000_000},
	} {
		conn := connect(t, strings.Replace(db.DSN, server, proxy.Addr(), 1), "reader")
		begin(t, conn, pgsession.Tx{Isolation: pgx.RepeatableRead}, `SELECT`)
		readers.Go(func() {
			got, want := 0, table.small+table.large
			sql := fmt.Sprintf(`SELECT repeat('x', CASE WHEN n > %d THEN %d END) FROM generate_series(1, %d) n`, table.small, table.size, want)
			err := pgsession.ReadRows(t.Context(), conn, sql, func([][]byte) error {
				got++
				return nil
			})
			if err != nil || got != want {
				t.Errorf("%s: read %d of %d rows: %v", name, got, want, err)
			}
			if err := conn.QueryRow(t.Context(), `SELECT 1`).Scan(new(int)); err != nil {
				t.Errorf("%s: the next query failed: %v", name, err)
			}
		})
	}
}
