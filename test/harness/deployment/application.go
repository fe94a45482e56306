package deployment

import (
	"cmp"
	"context"
	"net/url"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
)

// The ledger has its own column names, so that the relay does not take it for another outbox.
const ledgerSQL = `CREATE SCHEMA audit;
	CREATE TABLE audit.ledger (event uuid PRIMARY KEY, kind text, key text, body jsonb);
	CREATE FUNCTION audit.append() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO audit.ledger VALUES (NEW.id, NEW.aggregatetype, NEW.aggregateid, NEW.payload);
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
	last := Query[string](d, d.InsertSQL()+` RETURNING id::text`)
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
