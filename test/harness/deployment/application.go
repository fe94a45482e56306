package deployment

import (
	"cmp"
	"context"
	"net/url"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
)

// The ledger has its own column names, so that the relay does not take it for another outbox.
const ledgerSQL = `CREATE SCHEMA audit;
	CREATE TABLE audit.ledger (event uuid PRIMARY KEY, kind text, key text, body jsonb, written timestamptz DEFAULT clock_timestamp());
	CREATE FUNCTION audit.append() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO audit.ledger VALUES (NEW.id, NEW.aggregatetype, NEW.aggregateid, NEW.payload) ON CONFLICT DO NOTHING;
		RETURN NULL;
	END $$`

const (
	keys          = 8 // few, so that writers contend and any gap breaks the order
	rowsPerSecond = 80
	awaitedRows   = 25
)

// application is the write load.
type application struct {
	loads []*load.Load
	stop  func() error
	runs  uint64
}

// StartWriting starts contending writers with rollbacks and savepoints on every table.
func (d *Deployment) StartWriting() {
	d.t.Helper()
	ctx, cancel := context.WithCancel(d.t.Context())
	var group errgroup.Group
	d.app = application{runs: d.app.runs + 1, stop: func() error {
		cancel()
		return group.Wait()
	}}
	for _, schema := range d.config.Schemas {
		writers := load.New(load.Config{
			DSN:            dsn("postgres", d.appLink, url.Values{"search_path": {schema}}),
			AggregateTypes: []string{d.AggregateType(schema)},
			Writers:        3,
			MaxRows:        cmp.Or(d.config.MaxRows, 5),
			Keys:           keys,
			RowsPerSecond:  rowsPerSecond,
			RollbackShare:  0.1,
			SavepointShare: 0.2,
			DeleteRows:     d.config.DeleteRows,
			Seed:           d.app.runs,
		})
		d.app.loads = append(d.app.loads, writers)
		group.Go(func() error { return writers.Run(ctx) })
	}
	d.t.Cleanup(d.StopWriting)
	d.AwaitWrites()
}

// StopWriting lets the writers finish their transactions.
func (d *Deployment) StopWriting() {
	d.t.Helper()
	if stop := d.app.stop; stop != nil {
		d.app.stop, d.app.loads = nil, nil
		if err := stop(); err != nil {
			d.t.Errorf("the application failed: %v", err)
		}
	}
}

// AwaitWrites waits until the writers, if they are running, have committed more events to every table.
func (d *Deployment) AwaitWrites() {
	d.t.Helper()
	for _, writers := range d.app.loads {
		if err := writers.WaitRows(d.Context(), writers.Rows()+awaitedRows); err != nil {
			d.t.Fatal(err)
		}
	}
}

// InsertSQL inserts one event, with a key of its own, into public.outbox.
func (d *Deployment) InsertSQL() string {
	return `INSERT INTO public.outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), '` + d.AggregateType("public") + `', gen_random_uuid(), 'Changed', '{"version": 1}')`
}

// write runs an INSERT into public.outbox as the application would, and returns the ids of its rows.
func (d *Deployment) write(insert string, args ...any) (ids []string) {
	d.t.Helper()
	ctx := d.Context()
	d.withConnection(d.Server, func(conn *pgx.Conn) error {
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			err := tx.QueryRow(ctx, `WITH inserted AS (`+insert+` RETURNING id) SELECT array_agg(id::text) FROM inserted`, args...).Scan(&ids)
			if err == nil && d.config.DeleteRows {
				_, err = tx.Exec(ctx, `DELETE FROM public.outbox WHERE id::text = ANY ($1)`, ids)
			}
			return err
		})
	})
	return ids
}

// WriteAgain writes every event that was first written at or after a time to public.outbox again, with its id and in
// its order, unless the table still has its row. Such events arrive after newer ones, so use RequireArrived.
func (d *Deployment) WriteAgain(since time.Time) {
	d.t.Helper()
	d.write(`INSERT INTO public.outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT event, kind, key, 'Changed', body FROM audit.ledger
		WHERE written >= $1 AND NOT EXISTS (SELECT FROM public.outbox WHERE id = event) ORDER BY written`, since)
}

// Committed returns the events that the current primary has committed for the outbox topics.
func (d *Deployment) Committed() (events []judge.Committed) {
	d.t.Helper()
	d.withConnection(d.Server, func(conn *pgx.Conn) error {
		rows, err := conn.Query(d.Context(), `SELECT event::text, key, (body->>'version')::int8, kind, body::text
			FROM audit.ledger WHERE starts_with(kind, $1)`, d.prefix)
		if err != nil {
			return err
		}
		var event judge.Committed
		var aggregateType string
		var payload []byte
		_, err = pgx.ForEachRow(rows, []any{&event.ID, &event.Key, &event.Seq, &aggregateType, &payload}, func() error {
			event.Topic = load.Topic(aggregateType)
			if !d.config.IgnoreValues {
				event.Hash = judge.Hash(payload)
			}
			events = append(events, event)
			return nil
		})
		return err
	})
	return events
}

// AwaitDelivery waits for more writes, and then until every event committed so far is in Kafka.
func (d *Deployment) AwaitDelivery() {
	d.t.Helper()
	d.AwaitWrites()
	committed := d.Committed()
	if err := d.Consumer.WaitFor(d.Context(), committed); err != nil {
		d.t.Fatalf("%v\n%s", err, judge.Judge(committed, d.Consumer.Records()))
	}
}

// Judge stops the writers, waits until the relay has delivered one more event, and compares the
// topics with the ledger.
func (d *Deployment) Judge() judge.Report {
	d.t.Helper()
	d.AwaitWrites()
	d.StopWriting()
	last := d.write(d.InsertSQL())[0]
	if err := d.Consumer.WaitFor(d.Context(), []judge.Committed{{ID: last}}); err != nil {
		d.t.Fatal(err)
	}
	d.awaitAcknowledged()
	if err := d.Consumer.ReadAll(d.Context()); err != nil {
		d.t.Fatal(err)
	}
	report := judge.Judge(d.Committed(), d.Consumer.Records())
	d.t.Log(report)
	return report
}

// awaitAcknowledged waits for the other partitions, which may lag behind that of the last event.
func (d *Deployment) awaitAcknowledged() {
	d.t.Helper()
	if !Query[bool](d, `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'outbox_relay')`) {
		d.AwaitDelivery()
		return
	}
	DB(d.Server).AwaitConfirmed(d.t, "outbox_relay", nil)
}

// RequireDelivered fails the test unless Judge finds every event unchanged and in order.
func (d *Deployment) RequireDelivered() judge.Report {
	d.t.Helper()
	report := d.Judge()
	if err := report.AtLeastOnce(); err != nil {
		d.t.Fatal(err)
	}
	return report
}

// RequireArrived is RequireDelivered without the order, for a remedy that sends events late.
func (d *Deployment) RequireArrived() {
	d.t.Helper()
	report := d.Judge()
	report.Inversions = nil
	if err := report.AtLeastOnce(); err != nil {
		d.t.Fatal(err)
	}
}
