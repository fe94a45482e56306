package relay

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

// ExitCode returns the exit code for an error of a relay, a check or a resend.
func ExitCode(err error) int { return daemon.Code(classify(err)) }

// classify gives errors of Kafka and the schema registry the class that errors of
// PostgreSQL already have.
func classify(err error) error {
	config, isConfig := errors.AsType[*kafka.ConfigError](err)
	switch {
	case isConfig && config.Refused:
		return errclass.Refused.Problem("kafka", "%w", err)
	case isConfig:
		return errclass.Configuration.Problem("kafka", "%w", err)
	case errors.As(err, new(*registry.DeniedError)):
		return errclass.Refused.Problem("schema_registry", "%w", err)
	case errors.As(err, new(*registry.RefusedError)):
		return errclass.Human.Problem("record", "%w", err)
	}
	return err
}

// isPermanent reports whether the relay must exit instead of retrying. At startup, any
// error that needs an operator is permanent. Once the configuration has worked, only
// missing events and an unsendable event are: a rejected password may be in rotation.
func isPermanent(err error, established bool) bool {
	switch class := errclass.Of(err); {
	case errors.Is(err, pipeline.ErrStoppedWhilePaused):
		return false
	case pipeline.IsFatal(err):
		return true
	case established:
		return class == errclass.Human && errors.As(err, new(*errclass.Problem))
	default:
		return class != errclass.Transient
	}
}

// producerError classifies the result of the producer, which returns a ConfigError
// only if it has never authenticated.
func producerError(origin pipeline.Origin, err error) error {
	if record, ok := errors.AsType[*kafka.RecordError](err); ok {
		return origin.Rejected(record)
	}
	if errors.As(err, new(*kafka.WornError)) {
		return pipeline.Fatal(err)
	}
	if errors.Is(err, kafka.ErrTransaction) {
		return transactionError(err)
	}
	if errors.As(err, new(*kafka.ConfigError)) {
		return pipeline.Fatal(classify(err))
	}
	return err
}

var errShutdownTimeout = errors.New("shutdown.timeout expired before all events were acknowledged")

// shutdownError returns the result of a requested shutdown. err is the result of the
// last session; it matters only if work was left undone.
func shutdownError(unacked int, err error) error {
	switch {
	case unacked > 0:
		cause := cmp.Or(err, errors.New("an earlier session failed"))
		return daemon.Unconfirmed(fmt.Errorf("stopped with %d events unacknowledged, which are sent again at the next start: %w", unacked, cause))
	case errors.Is(err, source.ErrUnconfirmed), errors.Is(err, errShutdownTimeout):
		return daemon.Unconfirmed(err)
	}
	return nil
}
