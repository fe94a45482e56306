package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// relay is the real program in a process of its own.
type relay struct {
	*procs.Proc
	dir string // temporary, for the program
}

// listens matches the line of the relay's log that has the address of its endpoint.
var listens = regexp.MustCompile(`"listen":"`)

// startRelay builds the program, sets the database up, starts the relay and waits until it is ready.
func startRelay(ctx context.Context, out io.Writer, o options, dsn string, brokers []string) (_ *relay, err error) {
	r := &relay{}
	if r.dir, err = os.MkdirTemp("", "outbox-quickstart-"); err != nil {
		return nil, fmt.Errorf("create a directory for the relay: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.close())
		}
	}()
	path := o.relay
	if path == "" {
		fmt.Fprintln(out, "building outbox-relay ...")
		if path, err = procs.Build(ctx, procs.RelayPackage, r.dir); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	// Billing needs the sequence header, and the output shows the event type.
	args := []string{
		"-mode=" + string(o.mode),
		"-database.url=" + dsn,
		"-table.fields.additional.placement=sequence:header,type:header:" + typeHeader,
		"-bootstrap.servers=" + strings.Join(brokers, ","),
		"-topic.creation.enable",
		"-web.listen-address=127.0.0.1:0",
		"-log.format=json",
	}
	if o.mode != progress.Polls {
		args = append(args, "-slot.recover")
	}
	changes, err := exec.CommandContext(ctx, path, append(args, "-setup")...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("outbox-relay -setup: %w\n%s", err, changes)
	}
	fmt.Fprintf(out, "\nrunning outbox-relay -setup ...\n%s", changes)
	if r.Proc, err = procs.Start(procs.Config{Path: path, Args: args}); err != nil {
		return nil, err
	}
	line, err := r.WaitLog(ctx, 0, procs.Regexp(listens))
	if err != nil {
		return nil, err
	}
	addr, _ := procs.LineField(line.Text, "listen")
	if _, err := procs.WaitStatus(ctx, addr, "/readyz", 200); err != nil {
		return nil, fmt.Errorf("%w; the relay's last lines:\n%s", err, r.Tail(20))
	}
	fmt.Fprintf(out, "\noutbox-relay is pid %d, started as\n  outbox-relay '%s'\nits status page is http://%s/\n\n", r.Pid(), strings.Join(args, "' \\\n    '"), addr)
	return r, nil
}

// stopTimeout is for the relay to end after SIGTERM. Nothing is under way then, so it takes milliseconds.
const stopTimeout = 30 * time.Second

// stop sends SIGTERM and insists on exit code 0.
func (r *relay) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	code, err := r.Stop(ctx)
	if err == nil && code != 0 {
		err = fmt.Errorf("the relay exited with code %d; its last lines:\n%s", code, r.Tail(20))
	}
	return errors.Join(err, r.close())
}

func (r *relay) close() error {
	var err error
	if r.Proc != nil {
		err = r.Close()
	}
	return errors.Join(err, os.RemoveAll(r.dir))
}
