// Command quickstart shows the relay at work on a machine that has nothing but Go. It starts a PostgreSQL server, an
// in-process broker that speaks Kafka's protocol, and the real outbox-relay between them; it sells with the order service of
// examples/orders, which writes orders and their events in one transaction, and prints each event when that example's billing
// has it. Nothing is left behind when it ends.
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
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

func main() {
	mode := flag.String("mode", "replication", "how the relay reads the outbox: replication or polling")
	flag.Parse()
	forgetEnvironment()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Stdout, *mode); err != nil {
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

// startTimeout is for a slow network that fetches PostgreSQL, and a slow machine that compiles the relay.
const startTimeout = 5 * time.Minute

// run starts the parts, each after those it needs, and sells until ctx is done.
func run(ctx context.Context, out io.Writer, mode string) (err error) {
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	fmt.Fprintln(out, "starting PostgreSQL (fetched once if none is installed) ...")
	// A commit waits for the disk, as it would in production; the test servers of this package skip that.
	database, err := pgserver.Start(starting, pgserver.Config{Settings: map[string]string{"fsync": "on", "full_page_writes": "on"}})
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
	if mode == string(polling.Polls) {
		if err := setUpPolling(starting, conn); err != nil {
			return err
		}
	}
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.DefaultNumPartitions(3))
	if err != nil {
		return fmt.Errorf("start the broker: %w", err)
	}
	defer broker.Close()
	r, err := startRelay(starting, out, mode, dsn, broker.ListenAddrs())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.stop()) }()
	s := &shop{out: out, conn: conn, committed: map[string]time.Time{}}
	return s.trade(ctx, db, broker.ListenAddrs(), r.Done())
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
	if err == nil {
		err = billing.CreateTables(ctx, db)
	}
	return conn, db, err
}

// setUpPolling does what outbox-relay -mode polling -print-ddl prints.
func setUpPolling(ctx context.Context, conn *pgx.Conn) error {
	setup := polling.Setup{Name: "outbox_relay", Progress: polling.DefaultProgress, Position: polling.DefaultPosition, Tables: []string{"public.outbox"}}
	statements, err := setup.SQL()
	for _, sql := range statements {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("set up polling: %w", err)
		}
	}
	return err
}
