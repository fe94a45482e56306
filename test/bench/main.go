// Command bench measures the relay beside what it has to stand comparison with, in one run on one machine: PostgreSQL's
// own pg_recvlogical, the least that can do the job (package floor), and real Debezium in Kafka Connect, all on the same
// real PostgreSQL and Apache Kafka.
//
// It prints Markdown. Every number is good for a comparison with the others of the same run only.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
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

// options are what the command line decides.
type options struct {
	quick, Debezium, backlogs, write bool
	rows, Rounds, seconds            int
	rates                            []int // rows per second that are written while relays run
	shapes                           *regexp.Regexp
	relay, baseline                  string
	docs                             string   // folder of -write
	brokerFlags                      []string // of its JVM
}

func parse(args []string, stderr io.Writer) (options, error) {
	o := options{shapes: regexp.MustCompile(""), backlogs: true, docs: "docs", brokerFlags: []string{"-XX:TieredStopAtLevel=4"}}
	latency := true
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.BoolVar(&o.quick, "quick", false, "fewer and smaller runs, without Debezium: some minutes")
	fs.BoolVar(&o.Debezium, "debezium", true, "measure Debezium too")
	fs.BoolVar(&o.write, "write", false, "write docs/benchmark-results.md and its chart, too")
	fs.IntVar(&o.rows, "rows", 0, "largest `number` of rows of a backlog; 0 leaves it to the shape")
	fs.IntVar(&o.Rounds, "rounds", 0, "`number` of rounds; 0 takes 5, with -quick 2")
	fs.IntVar(&o.seconds, "seconds", 0, "`length` of each run that measures latency; 0 takes 20, with -quick 4")
	fs.StringVar(&o.relay, "relay", "", "measure this outbox-relay `program` instead of building it")
	fs.StringVar(&o.baseline, "baseline", "", "measure this outbox-relay `program` beside it, to compare two builds")
	fs.Func("shapes", "drain only backlogs whose names match this regular `expression`", func(text string) (err error) {
		o.shapes, err = regexp.Compile(text)
		return err
	})
	fs.Func("parts", "`list` of what to measure: drain,latency", func(text string) error {
		o.backlogs, latency = strings.Contains(text, "drain"), strings.Contains(text, "latency")
		if !o.backlogs && !latency {
			return errors.New("want drain, latency or both")
		}
		return nil
	})
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	if fs.NArg() > 0 || o.rows < 0 || o.Rounds < 0 || o.seconds < 0 {
		fmt.Fprintln(stderr, "bench: an unexpected argument or a negative number; -help lists the options")
		return o, errors.New("wrong arguments")
	}
	rounds, seconds, rates := 5, 20, []int{50, 500, 2000, 5000}
	if o.quick {
		rounds, seconds, rates, o.Debezium = 2, 4, []int{500, 2000}, false
	}
	if latency {
		o.rates = rates
	}
	o.Rounds, o.seconds = cmp.Or(o.Rounds, rounds), cmp.Or(o.seconds, seconds)
	return o, nil
}

// measure measures what was chosen and prints the report. A run that fails is missing there and among the errors.
func measure(ctx context.Context, o options, stdout, stderr io.Writer) error {
	l, err := newLab(ctx, o, stderr)
	var r *report
	if err == nil {
		r, err = l.measure(ctx)
	}
	err = errors.Join(err, l.close())
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if r == nil {
		return err
	}
	text, textErr := r.text("report.md.tmpl")
	fmt.Fprintf(stdout, "%s", text)
	if o.write {
		err = errors.Join(err, r.write(o.docs))
	}
	return errors.Join(err, textErr)
}

func (l *lab) measure(ctx context.Context) (*report, error) {
	facts, err := l.findFacts(ctx)
	if err != nil {
		return nil, err
	}
	r := &report{options: l.options, Facts: facts}
	var errs []error
	for _, s := range l.chosen() {
		b, err := l.drain(ctx, s)
		errs = append(errs, err)
		if b != nil {
			r.Drains = append(r.Drains, b)
			r.Goals = append(r.Goals, goalLines(b.title, drainGoals(b, s))...)
		}
	}
	for _, rate := range l.rates {
		b, err := l.flow(ctx, rate)
		errs = append(errs, err)
		r.Lives = append(r.Lives, b)
		r.Goals = append(r.Goals, goalLines(b.title, liveGoals(b))...)
	}
	return r, errors.Join(errs...)
}
