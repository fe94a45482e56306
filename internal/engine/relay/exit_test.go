package relay

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

// TestWhatEndsARelay: a password that stops working under a relay is being rotated. One that has never worked ends a
// start, with the exit code after which a service manager tries again.
func TestWhatEndsARelay(t *testing.T) {
	t.Parallel()
	const never = -1
	login := &kafka.ConfigError{Option: "sasl.password", Err: errors.New("SASL_AUTHENTICATION_FAILED"), Refused: true}
	tests := []struct {
		name          string
		err           error
		before, letIn int // exit code of a relay that has never been let in, and of one that has
	}{
		{"lost connection", io.ErrUnexpectedEOF, never, never},
		{"server that starts", &pgconn.PgError{Code: "57P03"}, never, never},
		{"wrong password", &pgconn.PgError{Code: "28P01"}, daemon.Restart, never},
		{"unknown authority", x509.UnknownAuthorityError{}, daemon.Restart, never},
		{"missing database", &pgconn.PgError{Code: "3D000"}, daemon.Config, never},
		{"missing right", &pgconn.PgError{Code: "42501"}, daemon.Config, never},
		{"lost slot", errclass.Human.Problem("slot_lost", "%w", errors.New("lost")), daemon.Human, daemon.Human},
		{"wrong password of a broker", producerError(pipeline.Origin{}, login), daemon.Restart, daemon.Restart}, // the producer tells it only of brokers that never let it in
		{"missing right on a topic", producerError(pipeline.Origin{}, &kafka.ConfigError{Err: errors.New("TOPIC_AUTHORIZATION_FAILED")}), daemon.Config, daemon.Config},
		{"wrong password of the schema registry", errclass.Refused.Problem("schema_registry", "%w", &registry.DeniedError{Err: errors.New("401")}), daemon.Restart, never},
		{"event that cannot be sent", pipeline.Fatal(errclass.Human.Problem("row", "no topic")), daemon.Human, daemon.Human},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			err := fmt.Errorf("somewhere: %w", test.err)
			for letIn, want := range map[bool]int{false: test.before, true: test.letIn} {
				got := never
				if isPermanent(err, letIn) {
					got = ExitCode(err)
				}
				if got != want {
					t.Errorf("let in before: %t: exit code %d, want %d (%d: it goes on)", letIn, got, want, never)
				}
			}
		})
	}
}

// A stop that leaves something to be sent again says so by its exit code, also when every event has arrived but the end
// of their transaction has not.
func TestWhatAStopLeaves(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		unacked int
		err     error
		want    int
	}{
		{"lost connection, nothing under way", 0, io.ErrUnexpectedEOF, 0},
		{"events without an answer", 3, io.ErrUnexpectedEOF, daemon.Repeats},
		{"position that was not answered for", 0, fmt.Errorf("%w: late", source.ErrUnconfirmed), daemon.Repeats},
		{"half a transaction", 0, errShutdownTimeout, daemon.Repeats},
	}
	for _, test := range tests {
		if got := daemon.Code(shutdownError(test.unacked, test.err)); got != test.want {
			t.Errorf("%s: exit code %d, want %d", test.name, got, test.want)
		}
	}
}
