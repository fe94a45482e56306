// Package errclass says who can mend an error of PostgreSQL or of its connection. That decides whether the relay and the
// pruner retry, and with which code they exit.
package errclass

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Class says who can mend an error.
type Class int

// The classes. The zero Class is Transient: what nobody knows is tried again,
// visibly, because giving up stops the events.
const (
	Transient     Class = iota // trying again may help
	Refused                    // one side does not take the other's login or certificate
	Configuration              // flags, grants or server settings must change first
	Human                      // somebody must decide, because events may be missing
)

// Problem is an error whose class is known where it is found.
type Problem struct {
	Class  Class
	Reason string // for metrics: one of a small fixed set
	Err    error
}

// Problem makes one.
func (c Class) Problem(reason, format string, args ...any) error {
	return &Problem{c, reason, fmt.Errorf(format, args...)}
}

func (p *Problem) Error() string { return p.Err.Error() }

func (p *Problem) Unwrap() error { return p.Err }

// ErrServerSilent is returned when the server has sent nothing, although it was
// asked to, for longer than a living one takes.
var ErrServerSilent = errors.New("the server stopped responding; closing the connection")

// ErrStreamEnded is returned when the server ends the stream in good order, as
// it does when it shuts down.
var ErrStreamEnded = errors.New("the server ended the stream")

// ReasonResources means that the server or the relay has run out of memory, disk space or the like.
const ReasonResources = "resources"

// ReasonConnection means that a connection to the server has failed.
const ReasonConnection = "connection"

// verdict is what an SQLSTATE, or a class of them, means for the relay.
type verdict struct {
	class  Class
	reason string
}

// verdicts is looked up by the whole SQLSTATE first, then by its first two
// characters. Codes: PostgreSQL documentation, appendix A; which of them the
// replication commands raise was observed on 14 to 18.
var verdicts = map[string]verdict{
	"57P01": {Transient, "admin_shutdown"},
	"57P02": {Transient, "crash_shutdown"},
	"57P03": {Transient, "cannot_connect_now"},
	"57014": {Transient, "canceled"},
	"53300": {Transient, repair.ReasonTooManyConnections},
	"55006": {Transient, repair.ReasonSlotActive},
	"08":    {Transient, ReasonConnection},
	"53":    {Transient, ReasonResources},
	"58":    {Transient, "system"},
	"40":    {Transient, "rollback"},
	"XX":    {Transient, repair.ReasonInternal},

	"53400": {Configuration, "no_free_slot"},
	"28":    {Refused, repair.ReasonAuth},
	"3D":    {Configuration, repair.ReasonNoDatabase},
	"42501": {Configuration, repair.ReasonPrivilege},
	"25006": {Transient, "read_only"}, // a standby, or a server that was told so for a while
	"22023": {Configuration, "invalid_option"},
	"0A000": {Configuration, "unsupported"},
	"42601": {Configuration, "syntax"},

	"55000": {Human, "object_state"},
	"42704": {Human, repair.ReasonUndefinedObject},
	"42":    {Human, "undefined"},
	"22":    {Human, "data"},
}

// Of tells who can mend err.
func Of(err error) Class { return judge(err).class }

// Reason names err's kind for a metric label: one of a small fixed set.
func Reason(err error) string { return judge(err).reason }

func judge(err error) verdict {
	var problem *Problem
	var pg *pgconn.PgError
	var parse *pgconn.ParseConfigError
	switch {
	case err == nil:
		return verdict{}
	case errors.As(err, &problem):
		return verdict{problem.Class, problem.Reason}
	case len(Joined(err)) > 1:
		return byAnswers(Joined(err))
	case pgsession.RejectedByPooler(err): // Transient, because a pooler may get its user list after the relay has started.
		return verdict{Transient, repair.ReasonAuth}
	case errors.As(err, &pg):
		return bySQLState(pg.Code)
	case errors.As(err, &parse):
		return verdict{Configuration, "connection_string"}
	case isTLS(err):
		return verdict{Refused, repair.ReasonTLS}
	case errors.Is(err, ErrServerSilent):
		return verdict{Transient, "silent"}
	case errors.Is(err, ErrStreamEnded):
		return verdict{Transient, "stream_ended"}
	}
	return byNetwork(err)
}

// Joined returns what was joined somewhere in the chain.
func Joined(err error) []error {
	for ; err != nil; err = errors.Unwrap(err) {
		if j, ok := err.(interface{ Unwrap() []error }); ok {
			return j.Unwrap()
		}
	}
	return nil
}

// byAnswers judges the attempts to connect to several servers, or with and without TLS. One
// that will pass counts more than one that will not; but a server that could not be reached
// has said nothing, and one without TLS nothing of the login: only if no other has either
// does that count.
func byAnswers(errs []error) verdict {
	best := errs[0]
	for _, err := range errs[1:] {
		if weight(err) > weight(best) {
			best = err
		}
	}
	return judge(best)
}

func weight(err error) int {
	v := judge(err)
	switch {
	case v.reason == repair.ReasonNetwork || v.reason == repair.ReasonDNS:
		return 0
	case v.class == Transient:
		return 3
	case RefusedTLS(err):
		return 1
	}
	return 2
}

func bySQLState(code string) verdict {
	if v, ok := verdicts[code]; ok {
		return v
	}
	if len(code) == 5 {
		if v, ok := verdicts[code[:2]]; ok {
			return v
		}
	}
	return verdict{Transient, "other"}
}

// isTLS reports an error that only another certificate or sslmode can mend.
func isTLS(err error) bool {
	var unknown x509.UnknownAuthorityError
	var hostname x509.HostnameError
	var invalid x509.CertificateInvalidError
	return errors.As(err, &unknown) || errors.As(err, &hostname) || errors.As(err, &invalid) ||
		RefusedTLS(err) || noBinding(err) || IsAlert(err)
}

func byNetwork(err error) verdict {
	var dns *net.DNSError
	var op *net.OpError
	switch {
	case errors.As(err, &dns):
		return verdict{Transient, repair.ReasonDNS}
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return verdict{Transient, "timeout"}
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return verdict{Transient, "eof"}
	case errors.As(err, &op):
		return verdict{Transient, repair.ReasonNetwork}
	}
	return verdict{Transient, "other"}
}

// IsAlert reports that the other side broke TLS off.
func IsAlert(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error" // crypto/tls's name for an alert
}

// RefusedTLS reports that the server does not speak TLS (pgconn has no type for it).
func RefusedTLS(err error) bool {
	return strings.Contains(err.Error(), "server refused TLS connection")
}

// noBinding reports that channel_binding=require cannot be had (likewise).
func noBinding(err error) bool {
	return strings.Contains(err.Error(), "channel binding required")
}
