// Command prepare downloads and builds what the tests run, before any test's deadline starts. Everything is cached, so a
// second run takes seconds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	slow := flag.Bool("slow", false, "also prepare what only make qualify needs")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	steps := quickSteps()
	if *slow {
		steps = append(steps, slowSteps()...)
	}
	if err := runAll(ctx, os.Stdout, steps); err != nil {
		fmt.Fprintln(os.Stderr, "prepare:", err)
		os.Exit(1)
	}
}

// step downloads or builds one thing.
type step struct {
	name string
	run  func(context.Context) error
	// optional is for a tool that not every system can provide. Its tests decide whether to skip or to fail.
	optional bool
}

// progressInterval is how often a running step reports that it is alive.
const progressInterval = 15 * time.Second

func runAll(ctx context.Context, out io.Writer, steps []step) error {
	for i, s := range steps {
		fmt.Fprintf(out, "[%d/%d] %s ...", i+1, len(steps), s.name)
		err := runWithProgress(ctx, out, s)
		switch {
		case err == nil:
		case s.optional && !errors.Is(err, context.Canceled):
			fmt.Fprintf(out, "%v\n", err)
		default:
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

func runWithProgress(ctx context.Context, out io.Writer, s step) error {
	started := time.Now()
	done := make(chan error, 1)
	go func() { done <- s.run(ctx) }()
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			fmt.Fprintf(out, " %.0f s ...", time.Since(started).Seconds())
		case err := <-done:
			result := "ready"
			if err != nil {
				result = "failed"
			}
			fmt.Fprintf(out, " %s after %.1f s\n", result, time.Since(started).Seconds())
			return err
		}
	}
}
