package deployment

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// AdminURL connects to the current primary as the superuser, past the proxies.
func (d *Deployment) AdminURL() string { return d.Server.DSN(database) }

// DB is the outbox's database on a server.
func DB(server *pgserver.Server) *pgtest.DB {
	return &pgtest.DB{Server: server, Name: database, DSN: server.DSN(database)}
}

// Connect opens a superuser connection that is closed when the test ends.
func (d *Deployment) Connect() *pgx.Conn {
	d.t.Helper()
	return DB(d.Server).Connect(d.t)
}

// Exec runs SQL on the current primary.
func (d *Deployment) Exec(sql string, args ...any) {
	d.t.Helper()
	DB(d.Server).Exec(d.t, sql, args...)
}

// Query returns the single value of a query on the current primary.
func Query[T any](d *Deployment, sql string, args ...any) (value T) {
	d.t.Helper()
	d.withConnection(d.Server, func(conn *pgx.Conn) error { return conn.QueryRow(d.Context(), sql, args...).Scan(&value) })
	return value
}

func (d *Deployment) withConnection(server *pgserver.Server, do func(*pgx.Conn) error) {
	d.t.Helper()
	conn, err := pgx.Connect(d.Context(), server.DSN(database))
	if err == nil {
		err = errors.Join(do(conn), conn.Close(d.Context()))
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// Await waits until a query on the current primary returns true.
func (d *Deployment) Await(sql string, args ...any) {
	d.t.Helper()
	d.AwaitOn(d.Server, sql, args...)
}

// AwaitOn is Await on any server.
func (d *Deployment) AwaitOn(server *pgserver.Server, sql string, args ...any) {
	d.t.Helper()
	d.withConnection(server, func(conn *pgx.Conn) error {
		wait.Until(d.t, Timeout, sql, func(ctx context.Context) error {
			var holds bool
			if err := conn.QueryRow(ctx, sql, args...).Scan(&holds); err != nil || holds {
				return err
			}
			return fmt.Errorf("false for %v", args)
		})
		return nil
	})
}

// Outage disconnects the relay and the pruner, lets the application commit events that they cannot
// see, calls fault, and lets them connect again.
func (d *Deployment) Outage(fault func()) {
	d.t.Helper()
	d.relayLink.Refuse(true)
	d.relayLink.Cut(faultproxy.RST)
	d.Await(`SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'outbox_relay' AND active)`)
	d.AwaitWrites()
	fault()
	d.relayLink.Heal()
}

// SwitchTo moves the database's address to another server.
func (d *Deployment) SwitchTo(server *pgserver.Server) {
	d.Server = server
	for _, link := range []*faultproxy.Proxy{d.relayLink, d.appLink} {
		link.Forward(address(server))
		link.Cut(faultproxy.RST)
	}
}

// DropSlot drops the relay's slot, even while it is being read.
func (d *Deployment) DropSlot() {
	d.t.Helper()
	d.Await(`SELECT CASE WHEN active THEN pg_terminate_backend(active_pid) IS NULL ELSE pg_drop_replication_slot(slot_name) IS NOT NULL END
		FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`)
}

// CreateSlot creates a slot with the relay's name.
func (d *Deployment) CreateSlot() {
	d.t.Helper()
	d.Exec(`SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput')`)
}

// RecordSlot completes an installation from New with the record of its slot, without the other changes of -setup.
func (d *Deployment) RecordSlot() *Deployment {
	d.t.Helper()
	d.Exec(slotrow.SQL("outbox_relay"))
	return d
}

// InvalidateSlot makes PostgreSQL invalidate the slot for exceeding max_slot_wal_keep_size.
func (d *Deployment) InvalidateSlot() {
	d.t.Helper()
	d.Exec(`ALTER SYSTEM SET max_slot_wal_keep_size = 0`)
	d.Exec(`SELECT pg_reload_conf()`)
	wait.Until(d.t, Timeout, "the slot is invalidated", func(context.Context) error {
		d.Exec(`SELECT pg_switch_wal(); CHECKPOINT`)
		if status := Query[string](d, `SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`); status != "lost" {
			return errors.New(status)
		}
		return nil
	})
	d.Exec(`ALTER SYSTEM RESET max_slot_wal_keep_size`)
	d.Exec(`SELECT pg_reload_conf()`)
}
