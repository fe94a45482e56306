package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

const (
	startTimeout = 30 * time.Second // from the start of a process to its HTTP endpoint, on a busy machine
	stopTimeout  = 40 * time.Second // above the default of shutdown.timeout
	memoryLimit  = 64 << 20         // bytes that a relay may use
)

// relay is the relay of a round: one process after another. Faults and the round itself share it.
type relay struct {
	launch  func(options ...string) (*procs.Proc, error)
	mayExit bool // the round's actions may make it exit

	mu    sync.Mutex
	procs []*procs.Proc // the last one is the relay now
	peak  int64         // largest memory of those that were ended, in bytes
}

// start launches the next process.
func (r *relay) start() error {
	proc, err := r.launch()
	if err != nil {
		return fmt.Errorf("start the relay: %w", err)
	}
	r.add(proc)
	return nil
}

func (r *relay) add(proc *procs.Proc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.procs = append(r.procs, proc)
}

// all are all processes so far.
func (r *relay) all() []*procs.Proc {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.procs)
}

// current is the process that should run.
func (r *relay) current() *procs.Proc {
	all := r.all()
	return all[len(all)-1]
}

// lastError returns the error in the last line of the current process, or "".
func (r *relay) lastError() string {
	text, _ := procs.LineField(strings.TrimSpace(r.current().Tail(1)), "error")
	return text
}

// signal sends a signal to the process. One that has ended did so by itself.
func (r *relay) signal(sig syscall.Signal) error {
	proc := r.current()
	if peak, err := proc.PeakRSS(); err == nil { // it may just be ending
		r.mu.Lock()
		r.peak = max(r.peak, peak)
		r.mu.Unlock()
	}
	if err := proc.Signal(sig); err != nil && (!r.mayExit || !errors.Is(err, os.ErrProcessDone)) {
		return fmt.Errorf("%w; its last lines:\n%s", err, proc.Tail(10))
	}
	return nil
}

func (r *relay) kill() error {
	return errors.Join(r.signal(syscall.SIGKILL), r.current().Kill())
}

// replace kills the process and makes another one the relay.
func (r *relay) replace(next *procs.Proc) error {
	err := r.kill()
	r.add(next)
	return err
}

// stop sends SIGTERM and returns the exit code.
func (r *relay) stop(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	if _, err := r.current().WaitAddr(ctx); err != nil { // by then it handles signals
		return 0, err
	}
	if err := r.signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	return r.current().Wait(ctx)
}

// close ends all processes.
func (r *relay) close() error {
	var errs []error
	for _, proc := range r.all() {
		errs = append(errs, proc.Close())
	}
	return errors.Join(errs...)
}
