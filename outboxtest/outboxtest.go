// Package outboxtest shows a test the Kafka records that the relay would send for the rows of an
// outbox table. It uses the relay's router and the application's options, and needs only
// PostgreSQL: no Kafka, replication slot, publication or binary.
//
//	func TestPlaceOrder(t *testing.T) {
//		tx := begin(t) // rolled back when the test ends
//		if err := placeOrder(t.Context(), tx, "order-1"); err != nil {
//			t.Fatal(err)
//		}
//		records := outboxtest.Records(t, tx, relayOptions)
//		if len(records) != 1 || records[0].Topic != "outbox.event.Order" {
//			t.Errorf("got %v", records)
//		}
//	}
//
// Only rows that are still in the table become records. Events that are deleted in the transaction
// that writes them, and messages from pg_logical_emit_message, exist only in the WAL.
package outboxtest

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// Record is a Kafka record as the relay would send it. With the Avro converter, the schema id in
// Key and Value is 0, because no schema registry is contacted.
type Record struct {
	Topic     string
	Partition int32  // -1 unless a column chooses the partition
	Key       []byte // nil for a null key
	Value     []byte // nil for a tombstone
	Headers   []Header
	Timestamp time.Time
}

// Header is a record header. Value is nil for a null value.
type Header struct {
	Key   string
	Value []byte
}

// Header returns the value of the last header with this key, or "" if there is none.
func (r Record) Header(key string) (value string) {
	for _, header := range r.Headers {
		if header.Key == key {
			value = string(header.Value)
		}
	}
	return value
}

// String formats the record for a test's failure message.
func (r Record) String() string {
	headers := make([]string, len(r.Headers))
	for i, header := range r.Headers {
		headers[i] = header.Key + "=" + quote(header.Value)
	}
	return fmt.Sprintf("{topic=%s key=%s value=%s headers=[%s]}", r.Topic, quote(r.Key), quote(r.Value), strings.Join(headers, " "))
}

// quote distinguishes null from an empty value.
func quote(data []byte) string {
	if data == nil {
		return "null"
	}
	return fmt.Sprintf("%#q", data)
}

// DB is a pgx transaction, connection or pool.
type DB interface {
	Begin(ctx context.Context) (pgx.Tx, error)
}

// SQLDB is a database/sql transaction, connection or pool, or a wrapper of one.
type SQLDB interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// Records returns the records for all outbox rows that db sees, including the uncommitted rows of
// a transaction. It leaves the transaction and its settings unchanged.
//
// options are the relay's options, as in outboxrelay.Config.Options, and may be nil. Tables are
// read in the order of their names. Rows are in the order of the position column; without one,
// committed rows are in storage order, followed by the transaction's own rows as they were inserted.
// The options skip.* leave out no row.
//
// Records fails the test if the options are invalid, if they match no table, or if a row cannot be
// sent and would stop the relay or become a dead letter.
func Records(t testing.TB, db DB, options map[string]string) []Record {
	t.Helper()
	return mustRead(t, pgxSession(db), options)
}

// RecordsSQL is [Records] for database/sql.
func RecordsSQL(t testing.TB, db SQLDB, options map[string]string) []Record {
	t.Helper()
	return mustRead(t, sqlSession(db), options)
}

func mustRead(t testing.TB, within session, options map[string]string) []Record {
	t.Helper()
	records, err := read(context.WithoutCancel(t.Context()), within, options) // also works in t.Cleanup
	if err != nil {
		t.Fatalf("outboxtest: %v", err)
	}
	return records
}
