package errclass_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

func sqlState(code string) error {
	return fmt.Errorf("somewhere: %w", &pgconn.PgError{Code: code, Message: "m"})
}

func TestClassOf(t *testing.T) {
	t.Parallel()
	_, badDSN := pgx.ParseConfig("postgres://h:port/")
	tests := []struct {
		name   string
		err    error
		class  errclass.Class
		reason string
	}{
		{"no error", nil, errclass.Transient, ""},
		{"admin kill", sqlState("57P01"), errclass.Transient, "admin_shutdown"},
		{"crash", sqlState("57P02"), errclass.Transient, "crash_shutdown"},
		{"starting up", sqlState("57P03"), errclass.Transient, "cannot_connect_now"},
		{"slot in use", sqlState("55006"), errclass.Transient, "slot_active"},
		{"no walsender free", sqlState("53300"), errclass.Transient, "too_many_connections"},
		{"disk full", sqlState("53100"), errclass.Transient, "resources"},
		{"connection failure", sqlState("08006"), errclass.Transient, "connection"},
		{"internal", sqlState("XX000"), errclass.Transient, "internal"},
		{"of no known class", sqlState("P0001"), errclass.Transient, "other"},
		{"no slot free", sqlState("53400"), errclass.Configuration, "no_free_slot"},
		{"wrong password", sqlState("28P01"), errclass.Refused, "auth"},
		{"pg_hba.conf", sqlState("28000"), errclass.Refused, "auth"},
		{"no such database", sqlState("3D000"), errclass.Configuration, "no_database"},
		{"not allowed", sqlState("42501"), errclass.Configuration, "privilege"},
		{"standby", sqlState("25006"), errclass.Transient, "read_only"},
		{"lost slot, among others", sqlState("55000"), errclass.Human, "object_state"},
		{"missing slot, among others", sqlState("42704"), errclass.Human, "undefined_object"},
		{"bytes that are no UTF-8", sqlState("22021"), errclass.Human, "data"},
		{"end of the connection", fmt.Errorf("read: %w", io.ErrUnexpectedEOF), errclass.Transient, "eof"},
		{"deadline", fmt.Errorf("read: %w", os.ErrDeadlineExceeded), errclass.Transient, "timeout"},
		{"context", context.DeadlineExceeded, errclass.Transient, "timeout"},
		{"name not found", &net.DNSError{Name: "db"}, errclass.Transient, "dns"},
		{"refused", &net.OpError{Op: "dial", Err: errors.New("refused")}, errclass.Transient, "network"},
		{"unknown authority", fmt.Errorf("tls: %w", x509.UnknownAuthorityError{}), errclass.Refused, "tls"},
		{"server without TLS", errors.New("server refused TLS connection"), errclass.Refused, "tls"},
		{"no channel binding", errors.New("channel binding required but server does not support SCRAM-SHA-256-PLUS"), errclass.Refused, "tls"},
		{"certificate refused by the server", fmt.Errorf("read: %w", &net.OpError{Op: "remote error", Err: errors.New("tls: bad certificate")}), errclass.Refused, "tls"},
		{"bad connection string", badDSN, errclass.Configuration, "connection_string"},
		{"silence", fmt.Errorf("read: %w", errclass.ErrServerSilent), errclass.Transient, "silent"},
		{"orderly end", errclass.ErrStreamEnded, errclass.Transient, "stream_ended"},
		{"no TLS, and then no primary", errors.Join(errors.New("server refused TLS connection"), errors.New("read only connection")), errclass.Transient, "other"},
		{"no TLS, and then a wrong password", errors.Join(errors.New("server refused TLS connection"), sqlState("28P01")), errclass.Refused, "auth"},
		{"no TLS, and then no REPLICATION", errors.Join(errors.New("server refused TLS connection"), sqlState("42501")), errclass.Configuration, "privilege"},
		{"no server, and a wrong password", errors.Join(&net.OpError{Op: "dial", Err: errors.New("refused")}, sqlState("28P01")), errclass.Refused, "auth"},
		{"no server at all", errors.Join(&net.OpError{Op: "dial", Err: errors.New("refused")}, &net.DNSError{Name: "db"}), errclass.Transient, "network"},
		{"a wrong certificate, and a server that starts", fmt.Errorf("connect: %w", errors.Join(x509.UnknownAuthorityError{}, sqlState("57P03"))), errclass.Transient, "cannot_connect_now"},
		{"found where it arose", &errclass.Problem{Class: errclass.Human, Reason: "x", Err: sqlState("57P01")}, errclass.Human, "x"},
		{"anything else", errors.New("?"), errclass.Transient, "other"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if class, reason := errclass.Of(tt.err), errclass.Reason(tt.err); class != tt.class || reason != tt.reason {
				t.Errorf("got class %d, reason %q; want class %d, reason %q", class, reason, tt.class, tt.reason)
			}
		})
	}
}
