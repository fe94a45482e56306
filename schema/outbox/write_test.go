package outbox_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestWriteToTheReferenceTable(t *testing.T) {
	t.Parallel()
	forEachWriter(t, schema.DDL, func(t *testing.T, db *pgtest.DB, write writeFunc) {
		err := write(pgtest.Bounded(t), outbox.Table{}, commit,
			outbox.Event{ID: "59a42efd-b015-44a9-9dde-cb36d9002425", AggregateType: "Order", AggregateID: "1", Type: "a", Payload: []byte(`{"n":1.50}`)},
			outbox.Event{ID: "59a42efd-b015-44a9-9dde-cb36d9002426", AggregateType: "Order", AggregateID: "'ü'", Payload: struct{ N int }{2}},
			outbox.Event{ID: "59a42efd-b015-44a9-9dde-cb36d9002427", AggregateType: "Order.v2", AggregateID: "3", Payload: nil},
			outbox.Event{ID: "59a42efd-b015-44a9-9dde-cb36d9002428", AggregateType: "Order", AggregateID: "4", Payload: "text"},
			outbox.Event{ID: "59a42efd-b015-44a9-9dde-cb36d9002429", AggregateType: "Order", AggregateID: "5", Payload: json.RawMessage(`null`)},
		)
		if err != nil {
			t.Fatal(err)
		}
		got := pgtest.Lines(t, db, `SELECT concat_ws('|', right(id::text, 1), aggregatetype, aggregateid, type, coalesce(payload::text, 'NULL')) FROM outbox ORDER BY id`)
		want := []string{`5|Order|1|a|{"n": 1.50}`, `6|Order|'ü'||{"N": 2}`, `7|Order.v2|3||NULL`, `8|Order|4||"text"`, `9|Order|5||null`}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	})
}

// TestWriteMany writes about more aggregates, and more rows, than a statement takes. The order of the rows in the table
// is that in the write-ahead log.
func TestWriteMany(t *testing.T) {
	t.Parallel()
	ddl, table := numbered()
	forEachWriter(t, ddl, func(t *testing.T, db *pgtest.DB, write writeFunc) {
		var events []outbox.Event
		var want []string
		for i := range 1201 {
			events, want = append(events, of(fmt.Sprint(i%600))), append(want, fmt.Sprint(i%600, i/600+1))
		}
		other := of("0")
		other.AggregateType = "Customer"
		events, want = append(events, other), append(want, "0 1")
		if err := write(pgtest.Bounded(t), table, commit, events...); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, pgtest.Lines(t, db, `SELECT concat_ws(' ', aggregateid, sequence) FROM outbox ORDER BY ctid`)); diff != "" {
			t.Error(diff)
		}
	})
}

// TestOtherTables writes to tables with names and types of their own.
func TestOtherTables(t *testing.T) {
	t.Parallel()
	const ddl = `CREATE SCHEMA "my shop";
		CREATE TABLE "my shop"."Out ""box""" (event bigint PRIMARY KEY, kind text, "Key" text, body bytea, v bigint, tenant int, "trace parent" text);
		CREATE TABLE letters (id text PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload text)`
	shop := outbox.Table{
		Schema: "my shop", Name: `Out "box"`, Payload: outbox.Bytes, Sequence: "v", Extra: []string{"tenant", "trace parent"},
		Columns: schema.Columns{ID: "event", RouteBy: "kind", Key: "Key", Payload: "body"},
	}
	letters := outbox.Table{Name: "letters", Payload: outbox.Text}
	forEachWriter(t, ddl, func(t *testing.T, db *pgtest.DB, write writeFunc) {
		one := outbox.Event{ID: "1", AggregateType: "Order", AggregateID: "a", Type: "has no column", Payload: []byte{0, 0xff}, Sequence: 7, Extra: []any{5, "00-1"}}
		two := outbox.Event{ID: "2", AggregateType: "Order", AggregateID: "a", Payload: json.RawMessage(nil), Sequence: 9, Extra: []any{nil, nil}}
		if err := write(pgtest.Bounded(t), shop, commit, one, two); err != nil {
			t.Fatal(err)
		}
		got := pgtest.Lines(t, db, `SELECT concat_ws('|', event, kind, "Key", body, v, tenant, "trace parent") FROM "my shop"."Out ""box""" ORDER BY event`)
		if diff := cmp.Diff([]string{`1|Order|a|\x00ff|7|5|00-1`, `2|Order|a|9`}, got); diff != "" {
			t.Error(diff)
		}
		if err := write(pgtest.Bounded(t), letters, commit, outbox.Event{AggregateType: "Letter", AggregateID: "b", Payload: []byte(`{ "kept" : 1 }`)}); err != nil {
			t.Fatal(err)
		}
		if got := pgtest.Lines(t, db, `SELECT payload FROM letters`); !cmp.Equal(got, []string{`{ "kept" : 1 }`}) {
			t.Errorf("letters: %q", got)
		}
	})
}

func TestDeleteAtOnce(t *testing.T) {
	t.Parallel()
	forEachWriter(t, schema.DDLPartitioned, func(t *testing.T, db *pgtest.DB, write writeFunc) {
		events := make([]outbox.Event, 501)
		for i := range events {
			events[i] = good()
		}
		if err := write(pgtest.Bounded(t), outbox.Table{}, commit, good()); err != nil {
			t.Fatal(err)
		}
		if err := write(pgtest.Bounded(t), outbox.Table{DeleteAtOnce: true}, commit, events...); err != nil {
			t.Fatal(err)
		}
		if got := pgtest.Lines(t, db, `SELECT count(*)::text FROM outbox`); got[0] != "1" {
			t.Errorf("rows left: %s, want the one that was not to be deleted", got)
		}
	})
}

// TestDatabaseErrors are not taken for those of the event, and hide the payload. A table that has a name of its own,
// though the same, is not taken for the default table.
func TestDatabaseErrors(t *testing.T) {
	t.Parallel()
	const rule = `ALTER TABLE outbox ADD CONSTRAINT open CHECK (payload->'secret' IS NULL)`
	forEachWriter(t, schema.DDL+rule, func(t *testing.T, db *pgtest.DB, write writeFunc) {
		twice := bad(func(e *outbox.Event) { e.ID = outbox.NewID() })
		long := bad(func(e *outbox.Event) { e.AggregateID = strings.Repeat("a", 256) })
		noID := bad(func(e *outbox.Event) { e.ID = "seventeen" })
		against := bad(func(e *outbox.Event) { e.Payload = []byte(`{"secret": 1}`) })
		for _, events := range [][]outbox.Event{{twice, twice}, {long}, {good(), long, good()}, {noID}, {against}} {
			err := write(pgtest.Bounded(t), outbox.Table{Name: "outbox"}, commit, events...)
			if err == nil || errors.Is(err, outbox.ErrInvalid) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%d events: %v", len(events), err)
			}
		}
		if got := pgtest.Lines(t, db, `SELECT id::text FROM outbox`); len(got) > 0 {
			t.Errorf("rows: %v", got)
		}
		err := write(pgtest.Bounded(t), outbox.Table{Name: "nowhere"}, commit, good())
		if err == nil || !strings.Contains(err.Error(), `write 1 events to table nowhere: `) {
			t.Errorf("no table: %v", err)
		}
	})
}

// numbered is schema.DDL with numbers that are counted.
func numbered() (ddl string, table outbox.Table) {
	return schema.DDL + schema.DDLSequence, outbox.Table{Sequence: "sequence", Counters: "outbox_sequence"}
}

func of(id string) outbox.Event { return bad(func(e *outbox.Event) { e.AggregateID = id }) }

// TestSequenceRisesInCommitOrder lets transactions that write about the same aggregates, in different orders, run at
// once; some roll back. The transactions' order is seen as the relay sees it: in the write-ahead log.
func TestSequenceRisesInCommitOrder(t *testing.T) {
	t.Parallel()
	ddl, table := numbered()
	db := pgtest.NewDB(t)
	db.Exec(t, ddl)
	db.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'test_decoding')`, "slot_"+db.Name)
	aggregates := []string{"a", "b", "c", "d"}
	var g errgroup.Group
	for writer := range uint64(4) {
		write, random := openPgx(t, db, ""), rand.New(rand.NewPCG(1, writer))
		g.Go(func() error {
			for n := range 50 {
				var events []outbox.Event
				for _, i := range random.Perm(len(aggregates))[:1+random.IntN(len(aggregates))] {
					events = append(events, of(aggregates[i]))
				}
				then := commit
				if n%5 == 0 {
					then = func() error { return context.Canceled }
				}
				if err := write(pgtest.Bounded(t), table, then, events...); err != nil && err != context.Canceled {
					return err
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil { // a deadlock would be one
		t.Fatal(err)
	}
	const changes = `SELECT concat_ws(' ', substring(data FROM 'aggregateid\[[^]]*\]:''(\w)'''), substring(data FROM 'sequence\[bigint\]:(\d+)'))
		FROM pg_logical_slot_get_changes('slot_' || current_database(), NULL, NULL) WHERE data LIKE 'table public.outbox: INSERT%'`
	last := map[string]int{}
	for _, line := range pgtest.Lines(t, db, changes) {
		var id string
		var n int
		if _, err := fmt.Sscan(line, &id, &n); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if n != last[id]+1 {
			t.Errorf("event %d of %s is committed after event %d", n, id, last[id])
		}
		last[id] = n
	}
	if len(last) != len(aggregates) || last["a"] < 20 {
		t.Errorf("too little was written: %v", last)
	}
}

func TestMissingTableNamesItsSetup(t *testing.T) {
	t.Parallel()
	forEachWriter(t, `SELECT`, func(t *testing.T, _ *pgtest.DB, write writeFunc) {
		_, counted := numbered()
		for want, table := range map[string]outbox.Table{"outbox-relay -setup": {}, "outbox-relay -print-ddl=sequence": counted} {
			if err := write(pgtest.Bounded(t), table, commit, of("1")); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}

func TestMissingPrivilegeNamesItsGrant(t *testing.T) {
	t.Parallel()
	ddl, counted := numbered()
	ddl += `DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET role = pg_monitor', current_database()); END $$`
	forEachWriter(t, ddl, func(t *testing.T, _ *pgtest.DB, write writeFunc) {
		for want, table := range map[string]outbox.Table{
			"setup.application.role":                            {},
			"SELECT and DELETE":                                 {DeleteAtOnce: true},
			`GRANT SELECT, INSERT, UPDATE ON "outbox_sequence"`: counted,
		} {
			if err := write(pgtest.Bounded(t), table, commit, of("1")); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}
