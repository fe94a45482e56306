package kafkaserver

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Config says which cluster to start. The zero value is one broker that is good for tests.
type Config struct {
	// Version is an older release, such as 3.9.1. The default is that of pom.xml. A release before 3.0 runs as one
	// broker with ZooKeeper.
	Version string

	// Brokers is 1 or 3. Each is broker and controller; of three, one may be down. Defaults to 1.
	Brokers int

	// Growing makes the first broker the only controller, so that it works alone, and starts no other. Those register
	// when StartBroker starts them.
	Growing bool

	// Settings are lines of server.properties for all brokers and override the defaults of this package, among them
	// auto.create.topics.enable=false.
	Settings map[string]string

	// Listeners are more ways in for clients, by names in capitals. Settings of listener.name.secure.* say the rest of
	// one that is called SECURE. The brokers and this package go on using the plain one.
	Listeners map[string]Listener

	// FormatArgs are more arguments for the formatting of the storage, for instance --add-scram with a user.
	FormatArgs []string

	// HeapMB is the largest heap of each JVM in megabytes. Defaults to 512.
	HeapMB int

	// JVMFlags are put after the default ones, for instance -XX:TieredStopAtLevel=4 for a start that is slower and a
	// broker that is faster under load.
	JVMFlags []string
}

// Listener is a way in at each broker.
type Listener struct {
	Protocol string   // Defaults to PLAINTEXT
	Proxies  []string // if set, what clients are told instead of the brokers' addresses: one host:port for each
}

func (c Config) withDefaults() Config {
	c.Brokers, c.HeapMB = cmp.Or(c.Brokers, 1), cmp.Or(c.HeapMB, 512)
	return c
}

// listeners are the names of Config.Listeners in the order of their ports.
func (c Config) listeners() []string { return slices.Sorted(maps.Keys(c.Listeners)) }

// node is where one broker listens: the ports for clients, for controllers, and for each of Config.Listeners.
type node []int

const nodePorts = 2

func (n node) addr(i int) string { return fmt.Sprintf("127.0.0.1:%d", n[i]) }

// properties is the server.properties of broker i.
func (c Config) properties(nodes []node, i int, dataDir string) string {
	voters := make([]string, len(nodes))
	for j, n := range nodes {
		voters[j] = fmt.Sprintf("%d@%s", j+1, n.addr(1))
	}
	listeners, advertised := "PLAINTEXT://"+nodes[i].addr(0)+",CONTROLLER://"+nodes[i].addr(1), "PLAINTEXT://"+nodes[i].addr(0)
	protocols := "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
	for n, name := range c.listeners() {
		l, addr := c.Listeners[name], nodes[i].addr(nodePorts+n)
		listeners += "," + name + "://" + addr
		if len(l.Proxies) > 0 {
			addr = l.Proxies[i]
		}
		advertised += "," + name + "://" + addr
		protocols += "," + name + ":" + cmp.Or(l.Protocol, "PLAINTEXT")
	}
	settings := map[string]string{
		"process.roles":                  "broker,controller",
		"node.id":                        fmt.Sprint(i + 1),
		"controller.quorum.voters":       strings.Join(voters, ","),
		"controller.listener.names":      "CONTROLLER",
		"listeners":                      listeners,
		"advertised.listeners":           advertised,
		"listener.security.protocol.map": protocols,
		"inter.broker.listener.name":     "PLAINTEXT",
		"log.dirs":                       dataDir,

		"auto.create.topics.enable":                        "false",
		"offsets.topic.replication.factor":                 fmt.Sprint(len(nodes)),
		"offsets.topic.num.partitions":                     "4", // the default 50 slow down start and stop
		"transaction.state.log.replication.factor":         fmt.Sprint(len(nodes)),
		"transaction.state.log.num.partitions":             "4",
		"transaction.state.log.min.isr":                    "1",
		"share.coordinator.state.topic.replication.factor": fmt.Sprint(len(nodes)),
		"share.coordinator.state.topic.min.isr":            "1",
		"group.initial.rebalance.delay.ms":                 "0",
	}
	if c.Growing {
		settings["controller.quorum.voters"] = voters[0]
		if i > 0 {
			settings["process.roles"] = "broker"
			settings["listeners"] = strings.Replace(listeners, ",CONTROLLER://"+nodes[i].addr(1), "", 1)
		}
	}
	if c.usesZooKeeper() {
		adaptToZooKeeper(settings, nodes[i])
	}
	maps.Copy(settings, c.Settings)
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&b, "%s=%s\n", name, strings.ReplaceAll(settings[name], `\`, `\\`))
	}
	return b.String()
}
