package pooler

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

// Proxy behaves as Neon's proxy does: it gives each client its own backend, announces a false
// backend pid, and silently drops most startup parameters.
type Proxy struct {
	// RejectReplication answers replication connections as PgBouncer before 1.23 does.
	RejectReplication bool
	// CollidingPID is a pooler whose own process id happens to equal the backend's. Like PgDog and
	// Supavisor, it starts the backend under its own application_name.
	CollidingPID bool
	// Authenticate, if set, checks a cleartext password, as RDS does for IAM authentication.
	Authenticate func(endpoint, user, password string) error
}

var forwardedParameters = []string{"user", "database", "options", "application_name", "replication"}

// Start runs the proxy until the test ends.
func (p Proxy) Start(t testing.TB, server *pgserver.Server) (dsn func(database string) string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				if err := errors.Join(p.serve(client, server), client.Close()); err != nil && !errors.Is(err, net.ErrClosed) {
					t.Logf("proxy: %v", err)
				}
			})
		}
	})
	t.Cleanup(func() {
		if err := listener.Close(); err != nil {
			t.Error(err)
		}
		running.Wait()
	})
	return dsnAt(listener.Addr().String())
}

func (p Proxy) serve(client net.Conn, server *pgserver.Server) error {
	protocol := pgproto3.NewBackend(client, client)
	message, err := protocol.ReceiveStartupMessage()
	startup, ok := message.(*pgproto3.StartupMessage)
	if !ok {
		return err
	}
	if p.RejectReplication && startup.Parameters["replication"] != "" {
		protocol.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "08P01", Message: "unsupported startup parameter: replication"})
		return protocol.Flush()
	}
	if p.Authenticate != nil {
		if err := p.authenticate(protocol, client.LocalAddr().String(), startup.Parameters["user"]); err != nil {
			return err
		}
	}
	maps.DeleteFunc(startup.Parameters, func(name, _ string) bool { return !slices.Contains(forwardedParameters, name) })
	if p.CollidingPID {
		startup.Parameters["application_name"] = "pooler"
	}
	packet, err := startup.Encode(nil)
	if err != nil {
		return err
	}
	backend, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", server.Port()))
	if err != nil {
		return err
	}
	sent := make(chan error)
	go func() {
		_, err := backend.Write(packet)
		if err == nil {
			_, err = io.Copy(backend, client)
		}
		sent <- errors.Join(err, backend.Close())
	}()
	return errors.Join(p.copyResponses(client, backend), client.Close(), <-sent)
}

func (p Proxy) authenticate(protocol *pgproto3.Backend, endpoint, user string) error {
	protocol.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := protocol.Flush(); err != nil {
		return err
	}
	message, err := protocol.Receive()
	password, ok := message.(*pgproto3.PasswordMessage)
	if !ok {
		return errors.Join(errors.New("the client sent no password"), err)
	}
	if err := p.Authenticate(endpoint, user, password.Password); err != nil {
		protocol.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "28000", Message: fmt.Sprintf("PAM authentication failed for user %q", user)})
		return errors.Join(err, protocol.Flush())
	}
	return nil
}

func (p Proxy) copyResponses(client io.Writer, backend io.Reader) error {
	const backendKeyData = 'K'
	for header := make([]byte, 5); header[0] != backendKeyData; {
		if _, err := io.ReadFull(backend, header); err != nil {
			return err
		}
		body := make([]byte, binary.BigEndian.Uint32(header[1:])-4)
		if _, err := io.ReadFull(backend, body); err != nil {
			return err
		}
		if header[0] == backendKeyData && !p.CollidingPID {
			body[0] ^= 0x40
		}
		if _, err := client.Write(slices.Concat(header, body)); err != nil {
			return err
		}
	}
	_, err := io.Copy(client, backend)
	return err
}
