// Command quickstart demonstrates the relay on a machine that has only Go. It starts a PostgreSQL server, an in-process
// Kafka-compatible broker and the real outbox-relay, runs the order service and billing consumer of examples/orders, and
// prints each Kafka record. It removes its servers and files when it exits.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib" // database/sql's driver "pgx"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/examples/orders/billing"
	"github.com/outbox-relay/outbox-relay/examples/orders/service"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

func main() {
	o, err := parseOptions(os.Args[1:], os.Stderr)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		os.Exit(2)
	}
	forgetEnvironment()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Stdout, o); err != nil {
		fmt.Fprintln(os.Stderr, "quickstart:", err)
		os.Exit(1)
	}
}

// forgetEnvironment drops what the user may have set for a server or relay of his own; it would reach the ones here.
func forgetEnvironment() {
	for _, e := range os.Environ() {
		name, _, _ := strings.Cut(e, "=")
		if strings.HasPrefix(name, "PG") || strings.HasPrefix(name, "OUTBOX_RELAY_") {
			os.Unsetenv(name)
		}
	}
}

// startTimeout bounds the startup of PostgreSQL, and then that of the relay. The download and the build have no limit.
const startTimeout = 5 * time.Minute

// run starts the parts, each after those it needs, and sells until ctx is done.
func run(ctx context.Context, out io.Writer, o options) (err error) {
	fmt.Fprintln(out, "starting PostgreSQL (downloaded once if none is installed) ...")
	// A commit waits for the disk, as it would in production; the test servers of this package skip that.
	config := pgserver.Config{Settings: map[string]string{"fsync": "on", "full_page_writes": "on"}}
	if err := pgserver.Prepare(ctx, config); err != nil {
		return err
	}
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	database, err := pgserver.Start(starting, config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, database.Close()) }()
	if err := database.CreateDatabase(starting, "shop"); err != nil {
		return err
	}
	dsn := database.DSN("shop")
	conn, db, err := connect(starting, dsn)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // nothing depends on it
	defer db.Close()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.DefaultNumPartitions(3))
	if err != nil {
		return fmt.Errorf("start the broker: %w", err)
	}
	defer broker.Close()
	r, err := startRelay(ctx, out, o, dsn, broker.ListenAddrs())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.stop()) }()
	s := &shop{out: out, conn: conn, once: o.once, committed: map[string]time.Time{}}
	if err := s.trade(ctx, db, broker.ListenAddrs(), r.Done()); err != nil {
		return err
	}
	return s.report(context.WithoutCancel(ctx))
}

// connect makes the tables of both sides in one database, which is enough for an example.
func connect(ctx context.Context, dsn string) (*pgx.Conn, *sql.DB, error) {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return nil, nil, err
	}
	db, err := sql.Open("pgx", dsn)
	if err == nil {
		err = service.CreateTables(ctx, conn)
	}
	if err == nil { // as in an outbox that -setup creates; polling and slot recovery need it
		_, err = conn.Exec(ctx, `ALTER TABLE outbox ADD COLUMN position bigserial UNIQUE`)
	}
	if err == nil {
		err = billing.CreateTables(ctx, db)
	}
	return conn, db, err
}
