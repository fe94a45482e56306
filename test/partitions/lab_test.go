package partitions_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/shared"
)

// address is an IPv4 address in the lab.
type address string

// The addresses of the test program's namespace. Broker i has 10.211.0.i.
const (
	subnet           = "10.211.0.0/16"
	observer address = "10.211.0.200" // the source of the tests' own requests; never cut off
	postgres address = "10.211.0.100" // each trial has its own server and port
)

const brokerPort = "9092"

// namespace is a network namespace that lasts until Close, or until the test program ends.
type namespace struct {
	holder *exec.Cmd
	stdin  io.Closer
}

func newNamespace() (*namespace, error) {
	holder := exec.Command("unshare", "--net", "sh", "-c", "echo; exec cat")
	stdin, err := holder.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := holder.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := holder.Start(); err != nil {
		return nil, err
	}
	n := &namespace{holder: holder, stdin: stdin}
	if _, err := bufio.NewReader(stdout).ReadByte(); err != nil {
		return nil, errors.Join(fmt.Errorf("create a network namespace: %w", err), n.Close())
	}
	return n, nil
}

func (n *namespace) pid() int { return n.holder.Process.Pid }

// enter returns the arguments of nsenter that run a command in the namespace.
func (n *namespace) enter(command ...string) []string {
	return append([]string{"--net", "--target", strconv.Itoa(n.pid())}, command...)
}

func (n *namespace) run(stdin string, command ...string) (string, error) {
	return run(stdin, append([]string{"nsenter"}, n.enter(command...)...)...)
}

func (n *namespace) Close() error { return errors.Join(n.stdin.Close(), n.holder.Wait()) }

// run runs a command in the test program's own namespace.
func run(stdin string, command ...string) (string, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, out)
	}
	return string(out), nil
}

// lab is what all trials share: the bridge and the brokers.
type lab struct {
	bridge  *namespace
	kafka   *kafkaserver.Cluster
	brokers []address
	serial  atomic.Int32 // numbers hosts and firewall tables
}

var sharedLab = shared.Server[*lab, struct{}]{Name: "network", Timeout: 5 * time.Minute, Start: startLab}

func startLab(ctx context.Context, _ struct{}) (_ *lab, err error) {
	l := &lab{}
	for i := range *brokerCount {
		l.brokers = append(l.brokers, address(fmt.Sprintf("10.211.0.%d", i+1)))
	}
	if l.bridge, err = newNamespace(); err != nil {
		return nil, err
	}
	if err = l.connectServers(); err == nil {
		err = l.startKafka(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func (l *lab) connectServers() error {
	if _, err := l.bridge.run("link add br0 type bridge\nlink set br0 up\n", "ip", "-batch", "-"); err != nil {
		return err
	}
	script, err := l.plug(os.Getpid(), append([]address{observer, postgres}, l.brokers...)...)
	if err == nil {
		_, err = run(script, "ip", "-batch", "-")
	}
	return err
}

// plug connects a process's namespace to the bridge, and returns the ip commands to run in that namespace.
func (l *lab) plug(pid int, addresses ...address) (script string, err error) {
	port := fmt.Sprintf("link add v%[1]d type veth peer name eth0 netns %[2]d\nlink set v%[1]d master br0 up\n", l.serial.Add(1), pid)
	_, err = l.bridge.run(port, "ip", "-batch", "-")
	for _, addr := range addresses {
		script += fmt.Sprintf("address add %s/16 dev eth0\n", addr)
	}
	return script + "link set eth0 up\nlink set lo up\n", err
}

// startKafka gives each broker an address of its own, which is translated to its loopback port.
func (l *lab) startKafka(ctx context.Context) (err error) {
	const listener = "LAB"
	l.kafka, err = kafkaserver.Start(ctx, kafkaserver.Config{
		Brokers:   len(l.brokers),
		Listeners: map[string]kafkaserver.Listener{listener: {Proxies: l.endpoints()}},
		// A busy machine must not add failures of its own.
		Settings: map[string]string{"broker.session.timeout.ms": "60000", "controller.quorum.fetch.timeout.ms": "30000"},
	})
	if err != nil {
		return err
	}
	rules := "add table ip brokers\nadd chain ip brokers translate { type nat hook prerouting priority -100; }\n"
	for i, target := range l.kafka.ListenerAddrs(listener) {
		rules += fmt.Sprintf("add rule ip brokers translate ip daddr %s tcp dport %s dnat to %s\n", l.brokers[i], brokerPort, target)
	}
	if _, err := run(rules, "nft", "-f", "-"); err != nil {
		return err
	}
	return os.WriteFile("/proc/sys/net/ipv4/conf/eth0/route_localnet", []byte("1"), 0)
}

func (l *lab) endpoints() (endpoints []string) {
	for _, broker := range l.brokers {
		endpoints = append(endpoints, string(broker)+":"+brokerPort)
	}
	return endpoints
}

func (l *lab) Close() error {
	var err error
	if l.kafka != nil {
		err = l.kafka.Close()
	}
	return errors.Join(err, l.bridge.Close())
}
