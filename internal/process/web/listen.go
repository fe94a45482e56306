package web

import (
	"net"
	"net/netip"
	"strconv"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// defaultHost is loopback, because the endpoint shows ids, hosts and error texts without a login.
//
// The Dockerfile empties it with the linker's -X, because probes and scrapes reach a container from outside. An
// environment variable in the image would not do, because it would override the address in the user's file.
var defaultHost = "127.0.0.1"

func defaultAddress(port int) string { return net.JoinHostPort(defaultHost, strconv.Itoa(port)) }

// DescribeListener adds the served address to a program's startup line and, if only this machine can connect to it,
// how to change that.
func DescribeListener(line *zerolog.Event, served string) *zerolog.Event {
	line = line.Str("listen", served)
	if addr, err := netip.ParseAddrPort(served); err == nil && addr.Addr().IsLoopback() {
		everywhere := ":" + strconv.Itoa(int(addr.Port()))
		line = line.Str("listen_hint", "only this machine can connect; for remote probes and scrapes, set "+repair.Setting("web.listen-address", everywhere))
	}
	return line
}
