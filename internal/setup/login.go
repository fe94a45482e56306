package setup

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
)

// RejectedLoginError means that the server has rejected the relay's or the pruner's role or password.
//
// The command exits with code 2 for it, so that a deployment stops and shows the advice. A service that embeds the setup
// must be able to retry instead, as it does for the relay, because the password may be halfway through a rotation.
type RejectedLoginError struct{ Err error }

func (e *RejectedLoginError) Error() string { return e.Err.Error() }

// Unwrap returns the rejection.
func (e *RejectedLoginError) Unwrap() error { return e.Err }

// ExitCode returns the command's exit code.
func (*RejectedLoginError) ExitCode() int { return daemon.Config }

func rejectedLogin(format string, args ...any) error {
	return &RejectedLoginError{Err: fmt.Errorf(format, args...)}
}
