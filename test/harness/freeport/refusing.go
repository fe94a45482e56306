package freeport

import (
	"errors"
	"net"
	"testing"
)

// Refusing returns an address that refuses connections until the test ends. It is the client end
// of a connection that the test holds, so it cannot belong to another program.
func Refusing(t testing.TB) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(errors.Join(err, listener.Close()))
	}
	t.Cleanup(func() {
		if err := errors.Join(client.Close(), listener.Close()); err != nil {
			t.Error(err)
		}
	})
	return client.LocalAddr().String()
}
