package main

import (
	"errors"
	"flag"
	"fmt"
	"io"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// options are the command line.
type options struct {
	mode  progress.Mode
	once  bool
	relay string // a prebuilt binary, or "" to build one
}

// parseOptions prints errors and the help to out.
func parseOptions(args []string, out io.Writer) (options, error) {
	o := options{mode: progress.Streams}
	flags := flag.NewFlagSet("quickstart", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.BoolVar(&o.once, "once", false, "relay 1,000 events, verify them, print a summary and exit")
	flags.StringVar(&o.relay, "relay", "", "run this outbox-relay `binary` instead of building one")
	flags.Func("mode", "`mode` of the relay: replication (default) or polling", func(value string) error {
		o.mode = progress.Mode(value)
		if o.mode != progress.Streams && o.mode != progress.Polls {
			return errors.New("use replication or polling")
		}
		return nil
	})
	err := flags.Parse(args)
	if err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
		fmt.Fprintln(out, err)
		flags.Usage()
	}
	return o, err
}
