package polling_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// keeper is a collector that keeps whole rows.
type keeper struct {
	*collector
	whole chan []schema.Datum
}

func newKeeper() *keeper { return &keeper{newCollector(), make(chan []schema.Datum, 100)} }

func (k *keeper) Insert(_ *schema.Relation, values []schema.Datum) error {
	row := make([]schema.Datum, len(values))
	for i, v := range values {
		row[i] = schema.Datum{Kind: v.Kind, Bytes: bytes.Clone(v.Bytes)}
	}
	k.whole <- row
	return nil
}

// created is the other source's Reporter, with what a first start calls. It may wait for the transactions of other tests.
type created struct{ start.Reporter }

func (created) Caution(error)                {}
func (created) Unchecked(pglogrepl.LSN)      {}
func (created) MayLead(context.Context) bool { return true }

func (created) SlotCreated(string, pglogrepl.LSN, int64) {}

func (created) WaitingForTransaction(int32, string, string, time.Duration) {}

// TestSameAsWAL reads rows of every kind of type through both sources, in a database
// whose settings change the text of most.
func TestSameAsWAL(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	for _, setting := range []string{"datestyle = 'German'", "timezone = 'Asia/Tokyo'", "bytea_output = 'escape'", "intervalstyle = 'iso_8601'", "extra_float_digits = -5", "default_transaction_isolation = 'serializable'"} {
		db.Exec(t, `ALTER DATABASE `+db.Name+` SET `+setting)
	}
	db.Exec(t, `CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE DOMAIN short AS varchar(5);
		CREATE TABLE outbox (id int PRIMARY KEY, gone int, t text DEFAULT 'x', c char(5), v varchar(3) NOT NULL, n numeric(10, 4), f float8, r float4, b bytea, j json, jb jsonb,
			d date DEFAULT '2026-01-02', ts timestamp(3), tz timestamptz, i interval, m money, a text[], an int[], e mood, ea mood[], s short, u uuid, bi bit(3), ip inet, ra int4range, p point, x xml,
			g int GENERATED ALWAYS AS (id * 2) STORED);
		ALTER TABLE outbox DROP gone`)
	setUp(t, db, standard("public.outbox"))
	cfg := config(t, db.DSN, "a")
	session, err := start.Open(t.Context(), start.Config{CreateSlot: true, Config: replication.Config{
		Connect: func() (*pgx.ConnConfig, error) { return pgx.ParseConfig(db.DSN) },
		Slot:    strings.ReplaceAll(db.Name, "test_", "s_"), Publication: "p", Tables: *cfg.Tables,
	}}, new(start.Memory), created{})
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	stream := session.Stream
	db.Exec(t, `INSERT INTO outbox VALUES (1, 'a', 'b', 'c', 1.5, 0.1::float8 + 0.2, 0.1, '\x00ff', '{"b": 1,  "a":2}', '{"b": 1,  "a":2}', '2026-03-04', '2026-03-04 05:06:07.891',
		'2026-03-04 05:06:07.891+02', '1 year 2 days 03:04:05.5', 12.5, '{a,"b c",NULL}', '{1,2}', 'ok', '{sad,ok}', 'short', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', B'101', '10.0.0.1/8', '[1,5)', '(1,2)', '<a/>')`)
	db.Exec(t, `INSERT INTO outbox (id, v, t) VALUES (2, '', NULL)`)

	wal, table := newKeeper(), newKeeper()
	wal.at, wal.acked, wal.repeats = stream.Position().Confirmed, stream.Position().Confirmed, true
	stop, cancel := context.WithCancel(t.Context())
	streamed := make(chan error, 1)
	go func() { streamed <- stream.Run(t.Context(), stop, wal, replication.NoObserver{}) }()
	polled := run(t, cfg, newEvents(), table)
	for range 2 {
		select {
		case row := <-wal.whole:
			if diff := cmp.Diff(row, <-table.whole); diff != "" {
				t.Errorf("row of the WAL (-) and of the table (+):\n%s", diff)
			}
		case err := <-streamed:
			t.Fatal(err)
		}
	}
	cancel()
	if err := <-streamed; err != nil {
		t.Error(err)
	}
	polled.end(t, true)
	if err := stream.Describe(t.Context(), wal.relation); err != nil {
		t.Fatal(err)
	}
	for i := range wal.relation.Columns {
		c := &wal.relation.Columns[i]
		c.Key = false // the replica identity is of no use to a poller
		if c.Type != nil && c.Type.Kind == 'd' {
			c.TypeName = table.relation.Columns[i].TypeName // pgoutput calls a domain by half the name of its base
		}
	}
	if diff := cmp.Diff(wal.relation, table.relation); diff != "" {
		t.Errorf("description in the WAL (-) and of the table (+):\n%s", diff)
	}
}
