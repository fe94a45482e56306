// Command bench measures the relay in one run on one machine, beside pg_recvlogical, minimal programs (package floor),
// Kafka's Java producer and Debezium, all on the same real PostgreSQL and Apache Kafka.
//
// It prints the results and the project's goals as Markdown. Figures are comparable only within one table.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/outbox-relay/outbox-relay/test/bench/floor"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run is the whole program but for its process. Exit codes: 0 all was measured, 1 something failed, 2 the command line
// is wrong.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	program, ok := floor.FromArgs(args)
	work := program.Run // this process is one of the contenders
	if !ok {
		o, err := parse(args, stderr)
		if errors.Is(err, flag.ErrHelp) {
			return 0
		}
		if err != nil {
			return 2
		}
		work = func(ctx context.Context) error { return measure(ctx, o, stdout, stderr) }
	}
	if err := work(ctx); err != nil {
		fmt.Fprintln(stderr, "bench:", err)
		return 1
	}
	return 0
}

// measure runs the selected comparisons and prints the report. It prints what it has after a failure or an interrupt too.
func measure(ctx context.Context, o options, stdout, stderr io.Writer) error {
	if o.render {
		boards, err := loadResults(o.root)
		if err != nil {
			return err
		}
		return publish(o.root, boards...)
	}
	if o.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, o.limit, fmt.Errorf("the time limit of %v was reached", o.limit))
		defer cancel()
	}
	l, err := newLab(ctx, o, stderr)
	var boards []*board
	if err == nil {
		boards, err = l.measure(ctx)
	}
	err = errors.Join(err, l.close())
	if len(boards) == 0 {
		return err
	}
	text, textErr := report{Boards: boards}.text(pageTemplate)
	fmt.Fprintf(stdout, "%s\n## Goals\n\n%s", text, goalTable(boards))
	return errors.Join(err, textErr)
}

// measure returns the comparisons that have results. With -write, it publishes each one as soon as it is complete.
func (l *lab) measure(ctx context.Context) (boards []*board, err error) {
	facts, err := l.findFacts(ctx)
	if err != nil {
		return nil, err
	}
	kept, err := l.keptResults()
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, c := range l.selected() {
		var b *board
		err := context.Cause(ctx)
		if err == nil {
			b, err = c.measure(ctx, l)
		}
		if err != nil {
			l.say("%s: %v", c.title, err)
			errs = append(errs, fmt.Errorf("%s: %w\n  to repeat it, add: %s", c.title, err, c.selector()))
		}
		if b == nil || !b.usable() || ctx.Err() != nil {
			continue
		}
		b.Section, b.Title, b.Facts = c.section, c.title, facts
		boards = append(boards, b)
		if l.write {
			errs = append(errs, publish(l.root, slices.Concat(kept, boards)...))
		}
	}
	return boards, errors.Join(errs...)
}
