package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	outboxrelay "github.com/outbox-relay/outbox-relay"
)

// runOutbox runs the relay and the pruner until ctx is done, or until both need an operator.
func runOutbox(ctx context.Context, config outboxrelay.Config, mux *http.ServeMux) {
	var current atomic.Pointer[outboxrelay.Relay]
	mux.HandleFunc("/outbox/", func(w http.ResponseWriter, r *http.Request) { // status page, metrics and probes
		if relay := current.Load(); relay != nil {
			http.StripPrefix("/outbox", relay.Handler()).ServeHTTP(w, r)
		} else {
			http.Error(w, "the relay has not started", http.StatusServiceUnavailable)
		}
	})
	var running sync.WaitGroup
	running.Go(func() {
		keepRunning(ctx, "relay", func() error {
			relay, err := outboxrelay.New(config)
			if err != nil {
				return err
			}
			current.Store(relay)
			return relay.Run(ctx)
		})
	})
	running.Go(func() {
		keepRunning(ctx, "pruner", func() error {
			pruner, err := outboxrelay.NewPruner(config)
			if err != nil {
				return err
			}
			return pruner.Run(ctx)
		})
	})
	running.Wait()
}

// keepRunning calls run again after an error that may be transient.
func keepRunning(ctx context.Context, name string, run func() error) {
	for err := run(); err != nil; err = run() {
		slog.Error("a part of the outbox has stopped", "part", name, "error", err)
		if errors.Is(err, outboxrelay.ErrConfig) || errors.Is(err, outboxrelay.ErrIntervention) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(5 * time.Second):
		}
	}
}
