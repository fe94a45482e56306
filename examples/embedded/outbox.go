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

// runOutbox runs the setup, the relay and the pruner until ctx is done, or until they need an operator.
func runOutbox(ctx context.Context, config outboxrelay.Config, adminURL string, mux *http.ServeMux) {
	var current atomic.Pointer[outboxrelay.Relay]
	mux.HandleFunc("/outbox/", func(w http.ResponseWriter, r *http.Request) { // status page, metrics and probes
		if relay := current.Load(); relay != nil {
			http.StripPrefix("/outbox", relay.Handler()).ServeHTTP(w, r)
		} else {
			http.Error(w, "the relay has not started", http.StatusServiceUnavailable)
		}
	})
	setUp := func() error { return outboxrelay.Setup(ctx, config, adminURL) }
	var running sync.WaitGroup
	running.Go(func() {
		keepRunning(ctx, "relay", setUp, func() error {
			relay, err := outboxrelay.New(config)
			if err != nil {
				return err
			}
			current.Store(relay)
			return relay.Run(ctx)
		})
	})
	running.Go(func() {
		keepRunning(ctx, "pruner", setUp, func() error {
			pruner, err := outboxrelay.NewPruner(config)
			if err != nil {
				return err
			}
			return pruner.Run(ctx)
		})
	})
	running.Wait()
}

// keepRunning calls setUp and run, and repeats both until an operator is needed. It also repeats
// them after ErrConfig, because a migration may yet create the tables or grant the privileges.
func keepRunning(ctx context.Context, name string, setUp, run func() error) {
	for {
		if err := setUp(); err != nil { // run all the same, because an earlier setup has usually prepared the database
			slog.Error("the outbox's setup has failed", "part", name, "error", err)
		}
		err := run()
		if err == nil {
			return
		}
		slog.Error("a part of the outbox has stopped", "part", name, "error", err)
		if errors.Is(err, outboxrelay.ErrIntervention) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(5 * time.Second):
		}
	}
}
