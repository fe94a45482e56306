// The Go blocks of docs/go.md are appended to this file.
package shop

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	outboxrelay "github.com/outbox-relay/outbox-relay"
	"github.com/outbox-relay/outbox-relay/outboxtest"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, url string) *pgx.Conn {
	conn, err := pgx.Connect(t.Context(), url)
	must(t, err)
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

// Each test calls createOutbox again, as a later run would.
func begin(t *testing.T) pgx.Tx {
	conn := connect(t, os.Getenv("DATABASE_URL"))
	createOutbox(t, conn)
	tx, err := conn.Begin(t.Context())
	must(t, err)
	return tx
}

func TestOutboxCanBeCreatedAgain(t *testing.T) {
	if records := outboxtest.Records(t, begin(t), relayOptions); len(records) != 0 {
		t.Errorf("got %v", records)
	}
}

// The service's database has no outbox yet.
func TestEventReachesKafkaAndIsPruned(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	config := newConfig(os.Getenv("SERVICE_URL"), []string{os.Getenv("BROKERS")})
	config.Options["retention"], config.Options["pruner.interval"] = "0s", "1s"

	// The first setup and relay end with an error that may be transient, because the server has no TLS. The next ones read the file again.
	file := filepath.Join(t.TempDir(), "outbox.conf")
	must(t, os.WriteFile(file, []byte("database.sslmode=require\n"), 0o600))
	config.Options["config"] = file
	mux, done := http.NewServeMux(), make(chan struct{})
	go func() {
		defer close(done)
		runOutbox(ctx, config, "", mux)
	}()
	awaitReadyz := func(pattern string) {
		for {
			select {
			case <-done:
				t.Fatal("runOutbox has returned")
			case <-time.After(20 * time.Millisecond):
			}
			response := httptest.NewRecorder()
			mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/outbox/readyz", nil))
			if regexp.MustCompile(pattern).Match(response.Body.Bytes()) {
				return
			}
		}
	}
	awaitReadyz(`\(ended\)`)
	must(t, os.WriteFile(file, []byte("database.sslmode=disable\n"), 0o600))
	awaitReadyz(`^ok`)
	conn := connect(t, config.DatabaseURL)
	for _, order := range []string{"42", "43"} {
		must(t, pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return payOrder(ctx, tx, order) }))
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("BROKERS")), kgo.ConsumeTopics("outbox.event.order"))
	must(t, err)
	defer client.Close()
	record, headers := client.PollFetches(ctx).Records()[0], map[string]string{}
	for _, header := range record.Headers {
		headers[header.Key] = string(header.Value)
	}
	if string(record.Key) != "42" || headers["tenant"] != "acme" || headers["eventType"] != "OrderPaid" {
		t.Errorf("got key %s with headers %v", record.Key, headers)
	}
	for pruned := false; !pruned; {
		must(t, conn.QueryRow(ctx, `SELECT NOT EXISTS (SELECT FROM outbox WHERE aggregateid = '42') FROM pg_sleep(0.1)`).Scan(&pruned))
	}
	stop()
	<-done
}
