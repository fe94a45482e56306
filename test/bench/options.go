package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
)

// options are what the command line decides.
type options struct {
	quick           bool
	full            bool
	debezium        bool
	write           bool
	render          bool
	rows            int
	rounds          int
	referenceRounds int
	period          time.Duration // of a latency run
	limit           time.Duration
	parts           []section // empty for all
	shapes          *regexp.Regexp
	programs        *regexp.Regexp
	relay           string
	baseline        string

	command     string        // reproduces the published figures
	root        string        // of the repository, for -write
	brokerFlags []string      // of its JVM
	outage      time.Duration // of PostgreSQL, when it loses the slot
	window      time.Duration // in which the database cost is measured; the periods of the relay's checks divide it
	liveWarmUp  time.Duration // of the broker
	partitions  int32         // of a topic, unless the workload has its own number
	settling    time.Duration // longest wait for the broker to become idle before a run
}

func parse(args []string, stderr io.Writer) (options, error) {
	o := options{
		root: ".", brokerFlags: []string{"-XX:TieredStopAtLevel=4"}, partitions: 16,
		outage: 5 * time.Second, window: 10 * time.Second, liveWarmUp: 30 * time.Second, settling: 5 * time.Second,
	}
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.BoolVar(&o.quick, "quick", false, "fewer and smaller workloads, without Debezium; takes a few minutes")
	fs.BoolVar(&o.full, "full", false, "add the workloads that are not published, and run the other programs on more of them")
	fs.BoolVar(&o.debezium, "debezium", true, "measure Debezium too")
	fs.BoolVar(&o.write, "write", false, "replace all results in "+resultsFile+", "+pageFile+" and its chart; with -parts, only those sections")
	fs.BoolVar(&o.render, "render", false, "regenerate "+pageFile+" and its chart from "+resultsFile+", and exit")
	fs.IntVar(&o.rows, "rows", 0, "maximum `number` of rows in a backlog, and ten times the maximum number of tables")
	fs.IntVar(&o.rounds, "rounds", 0, "`number` of runs of each program (default 3, or 2 with -quick)")
	fs.IntVar(&o.referenceRounds, "reference.rounds", 0, "`number` of runs of Debezium and the other reference programs (default -rounds)")
	seconds := fs.Int("seconds", 0, "`length` of each latency run (default 3)")
	fs.DurationVar(&o.limit, "time.limit", 0, "stop after this `duration`, and keep the completed workloads")
	fs.StringVar(&o.relay, "relay", "", "measure this outbox-relay `binary` instead of building one")
	fs.StringVar(&o.baseline, "baseline", "", "also measure this outbox-relay `binary`, or the git revision of a release; never published")
	shapes := fs.String("shapes", "", "measure only workloads whose title matches this regular `expression`")
	programs := fs.String("programs", "", "measure only each workload's first program, and those whose name matches this regular `expression`")
	parts := fs.String("parts", "", "measure only these comma-separated `sections`: "+sectionList())
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	o.command, o.period = publicCommand(fs), time.Duration(*seconds)*time.Second
	err := o.complete(*parts, *shapes, *programs)
	if fs.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	if err != nil {
		fmt.Fprintf(stderr, "bench: %v; -help lists the options\n", err)
	}
	return o, err
}

// complete validates the options and fills in the defaults.
func (o *options) complete(parts, shapes, programs string) (err error) {
	if min(o.rows, o.rounds, o.referenceRounds) < 0 || min(o.period, o.limit) < 0 {
		return errors.New("numbers and durations must not be negative")
	}
	if o.shapes, err = regexp.Compile(shapes); err != nil {
		return fmt.Errorf("-shapes: %w", err)
	}
	if o.programs, err = regexp.Compile(programs); err != nil {
		return fmt.Errorf("-programs: %w", err)
	}
	for _, part := range strings.FieldsFunc(parts, func(r rune) bool { return r == ',' }) {
		if _, ok := columns[section(part)]; !ok {
			return fmt.Errorf("-parts: unknown section %q; use %s", part, sectionList())
		}
		o.parts = append(o.parts, section(part))
	}
	if o.onlyScaling() {
		o.debezium = false
	}
	if o.quick {
		o.rounds, o.rows, o.debezium = cmp.Or(o.rounds, 2), cmp.Or(o.rows, 100_000), false
	}
	o.rounds, o.period = cmp.Or(o.rounds, 3), cmp.Or(o.period, 3*time.Second)
	o.referenceRounds = cmp.Or(o.referenceRounds, o.rounds)
	if len(o.selected()) == 0 {
		return errors.New("no workload matches -parts and -shapes; some need -full, and -quick has only a few")
	}
	return nil
}

func (o *options) onlyScaling() bool { return slices.Equal(o.parts, []section{scaling}) }

// selected returns the comparisons to measure.
func (o *options) selected() []comparison {
	list := catalog()
	slices.SortStableFunc(list, func(a, b comparison) int { return cmp.Compare(max(a.size, normal), max(b.size, normal)) })
	return slices.DeleteFunc(list, func(c comparison) bool {
		return c.size == long && !o.full || c.size != short && o.quick ||
			len(o.parts) > 0 && !slices.Contains(o.parts, c.section) || !o.shapes.MatchString(c.title)
	})
}

// publicCommand is the command line without local paths and the flags that do not affect a published figure.
func publicCommand(fs *flag.FlagSet) string {
	words := []string{"go run ./test/bench"}
	fs.Visit(func(f *flag.Flag) {
		switch value := f.Value.String(); {
		case slices.Contains([]string{"relay", "baseline", "time.limit"}, f.Name):
		case value == "true":
			words = append(words, "-"+f.Name)
		default:
			words = append(words, "-"+f.Name+"="+shell.Quote(value))
		}
	})
	return strings.Join(words, " ")
}
