package outboxtest_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	"go.uber.org/goleak"

	outboxrelay "github.com/outbox-relay/outbox-relay"
	"github.com/outbox-relay/outbox-relay/outboxtest"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/embedded"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestMain(m *testing.M) {
	need.SkipExamplesIfShort()
	goleak.VerifyTestMain(pgtest.WithShared(m))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func begin(t *testing.T, db *pgtest.DB) pgx.Tx {
	t.Helper()
	tx, err := db.Connect(t).Begin(t.Context())
	must(t, err)
	return tx
}

func keys(records []outboxtest.Record) string {
	var all []string
	for _, record := range records {
		all = append(all, string(record.Key))
	}
	return strings.Join(all, " ")
}

func insertSQL(table, key string) string {
	return "INSERT INTO " + table + " (id, aggregatetype, aggregateid, type) VALUES (gen_random_uuid(), 'Order', '" + key + "', 'Placed');"
}

// The database's defaults and the column types are those whose text is easy to get wrong.
const typedTable = `
	CREATE TYPE color AS ENUM ('red', 'light, "blue"');
	CREATE DOMAIN amount AS numeric(8, 2);
	CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text NOT NULL, aggregateid text NOT NULL, type text NOT NULL, payload jsonb,
		headers jsonb, urgent boolean DEFAULT true, code char(5) DEFAULT 'ab', at timestamptz DEFAULT now(), day date DEFAULT '2026-02-03',
		raw bytea DEFAULT '\x00ff', color color DEFAULT 'red', price amount DEFAULT 1.5, tags text[] DEFAULT '{a,"b c"}', absent text,
		made timestamp DEFAULT now(), empty text DEFAULT '', ratio float8 DEFAULT 0.1, secret text DEFAULT 'x', part int DEFAULT 0, twice int GENERATED ALWAYS AS (part * 2) STORED)`

func TestRecordsEqualWhatTheRelaySends(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, typedTable)
	for _, setting := range []string{"timezone = 'Asia/Tokyo'", "bytea_output = escape"} {
		db.Exec(t, "ALTER DATABASE "+db.Name+" SET "+setting)
	}
	options := map[string]string{
		"table.field.event.headers":   "headers",
		"table.field.event.timestamp": "made",
		"route.topic.replacement":     "shop.${routedByValue}",
		"value.converter":             "json",
		"column.exclude.list":         `public\.outbox\.secret`,
		"transforms.after":            `[{"type": "InsertHeader", "header": "origin", "value.literal": "shop"}]`,
		"table.fields.additional.placement": "type:header:eventType,urgent:header,code:header,at:header,day:envelope,raw:envelope," +
			"color:envelope,price:envelope,tags:envelope,absent:header,empty:header,ratio:envelope,part:partition",
	}
	brokers, _ := kafkatest.NewFake(t, 1, []string{"shop.Order"})
	config := outboxrelay.Config{DatabaseURL: db.DSN, Brokers: []string{brokers}, Options: embedded.With(options, "slot.name", db.Name, "slot.recover", "false")}
	must(t, outboxrelay.Setup(t.Context(), config, ""))
	embedded.Start(t, config).AwaitReady(t)

	tx := begin(t, db)
	must(t, outbox.Write(t.Context(), tx,
		outbox.Event{AggregateType: "Order", AggregateID: "1", Type: "Placed", Payload: map[string]int{"cents": 5}, Headers: map[string]string{"tenant": "ä"}},
		outbox.Event{AggregateType: "Order", AggregateID: "2", Type: "Removed"}))
	predicted := map[string][]outboxtest.Record{"pgx transaction": outboxtest.Records(t, tx, options)}
	must(t, tx.Commit(t.Context()))
	pool, err := pgxpool.New(t.Context(), db.DSN+"&default_query_exec_mode=simple_protocol")
	must(t, err)
	defer pool.Close()
	predicted["pgx pool"] = outboxtest.Records(t, pool, options)
	for _, driver := range []string{"pgx", "postgres"} {
		predicted["database/sql, "+driver] = outboxtest.RecordsSQL(t, pgtest.Open(t, driver, db), options)
	}

	var sent []outboxtest.Record
	for _, r := range kafkatest.Read(t, config.Brokers, kafkatest.Count(2), "shop.Order") {
		record := outboxtest.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value, Timestamp: r.Timestamp}
		for _, header := range r.Headers {
			record.Headers = append(record.Headers, outboxtest.Header(header))
		}
		sent = append(sent, record)
	}
	for name, records := range predicted {
		if diff := cmp.Diff(sent, records, cmpopts.EquateApproxTime(0)); diff != "" {
			t.Errorf("%s: sent (-), predicted (+):\n%s", name, diff)
		}
	}
	if got := predicted["pgx pool"][0].Header("tenant"); got != "ä" {
		t.Errorf("header tenant is %q", got)
	}
}

func TestOpenSQLTransactionIsReadAndUnchanged(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, schema.DDL)
	for _, driver := range []string{"pgx", "postgres"} {
		tx, err := pgtest.Open(t, driver, db).BeginTx(t.Context(), nil)
		must(t, err)
		_, err = tx.Exec("SET LOCAL timezone = 'Asia/Tokyo';" + insertSQL("outbox", "a"))
		must(t, err)
		if got := keys(outboxtest.RecordsSQL(t, tx, nil)); got != "a" {
			t.Errorf("%s: keys %q", driver, got)
		}
		var zone string
		must(t, tx.QueryRow("SELECT current_setting('timezone') FROM outbox").Scan(&zone))
		if zone != "Asia/Tokyo" {
			t.Errorf("%s: the time zone changed to %s", driver, zone)
		}
		must(t, tx.Rollback())
	}
}

func TestOrder(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id uuid, aggregatetype text, aggregateid text, type text, payload jsonb) PARTITION BY LIST (aggregateid);
		CREATE TABLE outbox_a PARTITION OF outbox FOR VALUES IN ('a');
		CREATE TABLE outbox_other PARTITION OF outbox DEFAULT;
		CREATE TABLE outbox_positioned (LIKE outbox, position serial);`+insertSQL("outbox", "committed")+
		insertSQL("outbox_positioned", "first")+insertSQL("outbox_positioned", "second")+
		"UPDATE outbox_positioned SET type = 'Moved' WHERE aggregateid = 'first'")
	tx := begin(t, db)
	_, err := tx.Exec(t.Context(), insertSQL("outbox", "c")+"SAVEPOINT s;"+insertSQL("outbox", "b")+"RELEASE s;"+insertSQL("outbox", "a"))
	must(t, err)
	if got := keys(outboxtest.Records(t, tx, map[string]string{"table.include.list": "public.outbox.*"})); got != "committed c b a first second" {
		t.Errorf("keys %q", got)
	}
}

func TestNeedsNoRegistryOrCertificate(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, schema.DDL+`INSERT INTO outbox VALUES (gen_random_uuid(), 'Order', '1', 'Placed', '{}')`)
	records := outboxtest.Records(t, db.Connect(t), map[string]string{
		"value.converter":                     "avro",
		"value.converter.schema.registry.url": "http://registry.invalid",
		"security.protocol":                   "SSL",
		"ssl.truststore.location":             "/missing/ca.pem",
		"database.sslrootcert":                "/missing/ca.pem",
		"database.password.file":              "/missing/password",
	})
	if len(records) != 1 || !strings.HasPrefix(string(records[0].Value), "\x00\x00\x00\x00\x00") || !strings.HasSuffix(string(records[0].Value), "{}") {
		t.Errorf("got %v", records)
	}
}

// failingTest records the message of Fatalf.
type failingTest struct {
	testing.TB
	message string
}

func (f *failingTest) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestFailures(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, schema.DDL)
	tests := []struct {
		want, values string
		options      map[string]string
	}{
		{"did you mean route.by.field?", `'Order', '1', 'T', '{}'`, map[string]string{"route.by.feld": "x"}},
		{"write public.outbox", `'Order', '1', 'T', '{}'`, map[string]string{"table.include.list": "outbox"}},
		{"no table matches", `'Order', '1', 'T', '{}'`, map[string]string{"table.include.list": "public.other"}},
		{`outboxtest: table public.outbox has no column "nowhere"`, `'Order', '1', 'T', '{}'`, map[string]string{"route.by.field": "nowhere"}},
		{"row 1 cannot be relayed", `repeat('x', 250), '1', 'T', '{}'`, nil},
		{"cannot be expanded", `'Order', '1', 'T', '{"a": [1, "x"]}'`, map[string]string{"table.expand.json.payload": "true", "value.converter": "json", "expand.json.failure": "fail"}},
		{"max.request.size", `'Order', '1', 'T', to_jsonb(repeat('x', 2000000))`, nil},
	}
	for _, test := range tests {
		tx := begin(t, db)
		_, err := tx.Exec(t.Context(), "INSERT INTO outbox VALUES (gen_random_uuid(), "+test.values+")")
		must(t, err)
		failing := &failingTest{TB: t}
		var done sync.WaitGroup
		done.Go(func() { outboxtest.Records(failing, tx, test.options) })
		done.Wait()
		if !strings.Contains(failing.message, test.want) {
			t.Errorf("%s: got %q, want %q", test.values, failing.message, test.want)
		}
		must(t, tx.Rollback(context.WithoutCancel(t.Context())))
	}
}

func TestPatternSelectsAnOutboxButNoOwnTable(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox_relay (id uuid, aggregatetype text, aggregateid text, type text, payload jsonb);
		CREATE TABLE outbox_state (name text PRIMARY KEY, state jsonb, updated_at timestamptz);`+insertSQL("outbox_relay", "a"))
	options := map[string]string{"table.include.list": "public.outbox_.*", "state.table": "public.outbox_state"}
	if got := keys(outboxtest.Records(t, begin(t, db), options)); got != "a" {
		t.Errorf("got the keys %q, want a", got)
	}
}
