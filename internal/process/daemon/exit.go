// Package daemon runs a program as supervisors expect it: it stops in order at the first signal, at once at the
// second, and its exit code says whether starting it again may help. It never exits with 0 after a failure.
package daemon

import (
	"cmp"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// The exit codes of all our daemons. A supervisor should restart after Restart and after a signal, and leave the
// program down after Config and Human (in systemd: RestartPreventExitStatus=2 3).
const (
	OK      = 0 // stopped because it was told to, everything in order
	Restart = 1 // starting it again may help
	Config  = 2 // the configuration cannot work as it is
	Human   = 3 // something outside must be mended by a person first, for instance a lost slot
	Repeats = 4 // stopped because it was told to, but what it did last will be done again at the next start
)

// ExitError gives an error the exit code that the program ends with.
type ExitError struct {
	Code int // never OK
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }

// Unwrap returns the error without its code.
func (e *ExitError) Unwrap() error { return e.Err }

// ExitCode returns the code.
func (e *ExitError) ExitCode() int { return e.Code }

// Configuration marks an error as one of the configuration, exit code 2. It returns nil for nil.
func Configuration(err error) error { return withCode(Config, err) }

// Unconfirmed marks an error as one that kept a stop from being complete, exit code 4. It returns nil for nil.
func Unconfirmed(err error) error { return withCode(Repeats, err) }

func withCode(code int, err error) error {
	if err == nil {
		return nil
	}
	return &ExitError{Code: code, Err: err}
}

// codes are those of the classes, which say who can mend an error. A login that is refused may be one that is being changed.
var codes = [...]int{errclass.Transient: Restart, errclass.Refused: Restart, errclass.Configuration: Config, errclass.Human: Human}

// Code returns the exit code for what a run returned: 0 for nil only. It is that of the error's class, unless the
// program has marked the error with one: the outermost mark counts, and of errors joined together the gravest, because a
// restart cannot help while one of them stands. A cancelled context gives 1: a run that ended in order after a signal
// returns nil.
func Code(err error) int {
	if err == nil {
		return OK
	}
	return cmp.Or(gravest(err), codes[errclass.Of(err)])
}

// gravest walks the tree of errors; 0 means that no code was found.
func gravest(err error) int {
	switch e := err.(type) {
	case interface{ ExitCode() int }:
		return e.ExitCode()
	case interface{ Unwrap() []error }:
		code := 0
		for _, child := range e.Unwrap() {
			code = max(code, gravest(child))
		}
		return code
	case interface{ Unwrap() error }:
		return gravest(e.Unwrap())
	default:
		return 0
	}
}

// Apart returns the errors that errors.Join has put together somewhere in the chain, if its text is theirs and nothing else;
// otherwise err itself, and none for nil.
func Apart(err error) (all []error) {
	for e := err; e != nil; e = errors.Unwrap(e) {
		joined, ok := e.(interface{ Unwrap() []error })
		if !ok || errors.Join(joined.Unwrap()...).Error() != err.Error() {
			continue
		}
		for _, part := range joined.Unwrap() {
			all = append(all, Apart(part)...)
		}
		return all
	}
	if err != nil {
		all = []error{err}
	}
	return all
}

// reported is an error that was already shown to the operator.
type reported struct{ error }

func (r reported) Unwrap() error { return r.error }

// Reported marks an error as logged by the run itself, so that Main only turns it into the exit code. It returns
// nil for nil.
func Reported(err error) error {
	if err == nil {
		return nil
	}
	return reported{err}
}

func isReported(err error) bool {
	var r reported
	return errors.As(err, &r)
}
