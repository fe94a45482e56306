// Command embedded is an order service that sets up its outbox, and runs the relay and the pruner in its own process.
// See docs/go.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	outboxrelay "github.com/outbox-relay/outbox-relay"
)

func main() {
	url := flag.String("database.url", "", "connection string")
	adminURL := flag.String("setup.url", "", "connection string of an administrator; the default is -database.url")
	brokers := flag.String("bootstrap.servers", "localhost:9092", "brokers, separated by commas")
	address := flag.String("listen", "127.0.0.1:8080", "address of the HTTP server")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	config := outboxrelay.Config{DatabaseURL: *url, Brokers: strings.Split(*brokers, ","), Options: relayOptions}
	if err := run(ctx, config, *adminURL, *address); err != nil {
		fmt.Fprintln(os.Stderr, "embedded:", err)
		os.Exit(1)
	}
}

// run serves POST /orders/ID and the relay's status page, until ctx is done or the server fails. Every replica runs all of it.
func run(ctx context.Context, config outboxrelay.Config, adminURL, address string) error {
	pool, err := pgxpool.New(ctx, config.DatabaseURL)
	if err != nil {
		return err
	}
	defer pool.Close()
	if _, err := pool.Exec(ctx, ordersTable); err != nil {
		return fmt.Errorf("create the orders table: %w", err)
	}
	mux := http.NewServeMux()
	mux.Handle("POST /orders/{id}", ordersHandler(pool))
	server := &http.Server{Addr: address, Handler: mux, ReadHeaderTimeout: 10 * time.Second}

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		runOutbox(ctx, config, adminURL, mux) // orders are accepted even if the setup or the relay fails: their events wait in the outbox
		return nil
	})
	group.Go(func() error {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	group.Go(func() error {
		<-ctx.Done()
		drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
		defer cancel()
		return server.Shutdown(drain)
	})
	return group.Wait()
}
