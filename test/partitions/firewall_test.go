package partitions_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// host is a machine with one address.
type host struct {
	*namespace
	addr address
}

// newHost returns a host that is removed with the trial.
func (tr *trial) newHost() *host {
	tr.t.Helper()
	ns, err := newNamespace()
	tr.must(err)
	tr.t.Cleanup(func() { tr.must(ns.Close()) })
	n := tr.lab.serial.Add(1)
	h := &host{namespace: ns, addr: address(fmt.Sprintf("10.211.%d.%d", 1+n/250, 1+n%250))}
	script, err := tr.lab.plug(ns.pid(), h.addr)
	tr.must(err)
	_, err = ns.run(script, "ip", "-batch", "-")
	tr.must(err)
	return h
}

// nft changes the bridge's firewall atomically. TABLE stands for the trial's own table.
func (tr *trial) nft(rules string) (output string) {
	tr.t.Helper()
	output, err := tr.lab.bridge.run(strings.ReplaceAll(rules, "TABLE", "bridge "+tr.table)+"\n", "nft", "-f", "-")
	tr.must(err)
	return output
}

func (tr *trial) createFirewall() {
	tr.t.Helper()
	tr.table = fmt.Sprintf("trial%d", tr.lab.serial.Add(1))
	tr.nft(`table TABLE {
		set cut { type ipv4_addr . ipv4_addr; flags dynamic; }
		chain trigger { }
		chain triggers { }
		chain pass { type filter hook forward priority 0; jump triggers; ip saddr . ip daddr @cut drop; }
	}`)
	tr.t.Cleanup(func() { tr.nft("delete table TABLE") })
}

// direction is which of a host's packets are dropped.
type direction string

const (
	both     direction = "both"
	outbound direction = "outbound"
	inbound  direction = "inbound"
)

// cut silently drops the packets between a host and its peers. Bounds are measured from the first cut.
func (tr *trial) cut(h *host, d direction, peers ...address) {
	tr.t.Helper()
	var pairs []string
	for _, peer := range peers {
		if d != inbound {
			pairs = append(pairs, fmt.Sprintf("%s . %s", h.addr, peer))
		}
		if d != outbound {
			pairs = append(pairs, fmt.Sprintf("%s . %s", peer, h.addr))
		}
	}
	tr.nft("add element TABLE cut { " + strings.Join(pairs, ", ") + " }")
	tr.faultBegins()
}

// cutAfter cuts both directions just after a packet with text, of at most 16 bytes, in its first 200 bytes. That only
// chooses the moment of an ordinary partition. cause runs once the trigger is armed.
func (tr *trial) cutAfter(from, to address, text string, cause func()) {
	tr.t.Helper()
	const headerBytes, searchedBytes = 32, 200
	var rules strings.Builder
	for offset := headerBytes; offset < headerBytes+searchedBytes; offset++ {
		fmt.Fprintf(&rules, "add rule TABLE trigger @th,%d,%d 0x%x add @cut { ip saddr . ip daddr } add @cut { ip daddr . ip saddr } accept\n",
			8*offset, 8*len(text), text)
	}
	fmt.Fprintf(&rules, "add rule TABLE triggers ip saddr . ip daddr != @cut ip saddr %s ip daddr %s ip protocol tcp jump trigger", from, to)
	tr.nft(rules.String())
	cause()
	tr.eventually(fmt.Sprintf("%s sends %q", from, text), func(context.Context) error {
		if !strings.Contains(tr.nft("list set TABLE cut"), "elements") {
			return errors.New("no such packet")
		}
		return nil
	})
	tr.faultBegins()
}

func (tr *trial) faultBegins() {
	if tr.cutAt.IsZero() {
		tr.cutAt = time.Now()
	}
}

// heal lets all packets pass again.
func (tr *trial) heal() {
	tr.t.Helper()
	tr.nft("flush chain TABLE triggers\nflush set TABLE cut")
}

// healExcept is heal, but keeps a host cut off from one peer.
func (tr *trial) healExcept(h *host, peer address) {
	tr.t.Helper()
	tr.nft(fmt.Sprintf("flush set TABLE cut\nadd element TABLE cut { %[1]s . %[2]s, %[2]s . %[1]s }", h.addr, peer))
}

// awaitKernelSilent waits until the host's kernel has nothing left to retransmit to the brokers, not even for closed sockets.
func (tr *trial) awaitKernelSilent(h *host) {
	tr.t.Helper()
	tr.eventually("the kernel has sent or discarded everything", func(context.Context) error {
		sockets, err := h.run("", "ss", "--tcp", "--numeric", "--no-header", "dport", "=", ":"+brokerPort)
		for socket := range strings.Lines(sockets) {
			const sendQueue = 2
			if strings.Fields(socket)[sendQueue] != "0" {
				return errors.New(socket)
			}
		}
		return err
	})
}
