package outboxrelay_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"

	outboxrelay "github.com/outbox-relay/outbox-relay"
)

func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	relay, err := outboxrelay.New(outboxrelay.Config{
		DatabaseURL: os.Getenv("DATABASE_URL"),
		Brokers:     []string{"kafka:9092"},
		Options:     map[string]string{"slot.name": "shop"},
	})
	if err == nil {
		err = relay.Run(ctx)
	}
	if err != nil {
		slog.Error("events are not relayed", "error", err)
	}
}

func ExampleNew() {
	_, err := outboxrelay.New(outboxrelay.Config{
		Brokers: []string{"kafka:9092"},
		Options: map[string]string{"slot.nmae": "shop"},
	})
	fmt.Println(errors.Is(err, outboxrelay.ErrConfig))
	fmt.Println(err)
	// Output:
	// true
	// 1 configuration error:
	//   - unknown option slot.nmae; did you mean slot.name?
}

func ExampleRelay_Handler() {
	relay, err := outboxrelay.New(outboxrelay.Config{DatabaseURL: "postgres://relay@db/shop", Brokers: []string{"kafka:9092"}})
	if err != nil {
		fmt.Println(err)
		return
	}
	mux := http.NewServeMux()
	mux.Handle("/outbox/", http.StripPrefix("/outbox", relay.Handler()))

	response := httptest.NewRecorder()
	mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/outbox/readyz", nil))
	fmt.Println(response.Code, response.Body)
	// Output: 503 not streaming (connecting)
}
