package stuck_test

import (
	"context"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

const (
	writeInterval = 200 * time.Millisecond
	// keyLifetime is the number of versions after which a key retires. Later events would hide that it had ended on an old one.
	keyLifetime = 5
)

// span is a range of versions, without after and with until. The zero value is empty.
type span struct{ after, until int64 }

func since(version int64) span { return span{version, math.MaxInt64} }

func (s span) has(event judge.Committed) bool { return s.after < event.Seq && event.Seq <= s.until }

// writer is the application. For each version, table and aggregate type, it writes an event of a lasting key and one of a key that retires.
// It runs one transaction at a time, so a version also tells whether an event was committed before a step of the test.
type writer struct {
	stop func()

	mu        sync.Mutex
	committed int64 // the last version
	tables    []string
	types     []string
}

func startWriter(t *testing.T, conn *pgx.Conn, aggregateType string) *writer {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &writer{tables: []string{"public.outbox"}, types: []string{aggregateType}, stop: func() {
		cancel()
		running.Wait()
	}}
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(writeInterval):
			}
			// A stop lets the statement finish, because a canceled one could still commit later.
			if err := w.write(t.Context(), conn); err != nil && t.Context().Err() == nil {
				t.Errorf("the application failed: %v", err)
				return
			}
		}
	})
	t.Cleanup(w.stop)
	return w
}

func (w *writer) write(ctx context.Context, conn *pgx.Conn) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	version := w.committed + 1
	for _, table := range w.tables {
		keys := []string{table, fmt.Sprint(table, "-", version/keyLifetime)}
		_, err := conn.Exec(ctx, `INSERT INTO `+table+` (id, aggregatetype, aggregateid, type, payload)
			SELECT gen_random_uuid(), kind, key, 'Changed', jsonb_build_object('version', $3::int8)
			FROM unnest($1::text[]) kind, unnest($2::text[]) key`, w.types, keys, version)
		if err != nil {
			return err
		}
	}
	w.committed = version
	return nil
}

// pause calls do between two versions, and returns the earlier one.
func (w *writer) pause(do func()) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
	return w.committed
}

func (w *writer) version() int64       { return w.pause(func() {}) }
func (w *writer) addTable(name string) { w.pause(func() { w.tables = append(w.tables, name) }) }
func (w *writer) addType(name string)  { w.pause(func() { w.types = append(w.types, name) }) }
