package patroni

import (
	_ "embed"
	"os"
	"strings"
	"testing"
	"text/template"
)

// Database is the database that the DSNs name.
const Database = "postgres"

// Config configures a cluster.
type Config struct {
	// FailoverSlots makes each node synchronize failover slots, and as the primary wait for the other.
	FailoverSlots bool
	// Synchronous turns on Patroni's synchronous_mode.
	Synchronous bool
}

// Slots is the part of the dynamic configuration that concerns replication slots.
type Slots struct {
	Permanent map[string]Slot `json:"slots,omitempty"`
	Ignored   []Slot          `json:"ignore_slots,omitempty"`
}

// Slot defines a permanent slot, or matches ignored ones.
type Slot struct {
	Name     string `json:"name,omitempty"`
	Type     string `json:"type,omitempty"`
	Database string `json:"database,omitempty"`
	Plugin   string `json:"plugin,omitempty"`
}

//go:embed node.yml.tmpl
var nodeConfig string

func (n *Node) configFile() string { return n.dataDir() + ".yml" }

func (n *Node) writeConfig(t testing.TB, config Config, peer *Node) {
	t.Helper()
	values := struct {
		Config
		Name, Peer                      string
		EtcdAddr, APIAddr, PostgresAddr string
		DataDir, BinDir                 string
	}{
		Config: config, Name: n.Name, Peer: peer.Name,
		EtcdAddr: n.cluster.etcdAddr, APIAddr: n.apiAddr, PostgresAddr: n.postgresAddr,
		DataDir: n.dataDir(), BinDir: n.cluster.programs.postgres.Dir,
	}
	var text strings.Builder
	must(t, template.Must(template.New("node").Parse(nodeConfig)).Execute(&text, values))
	must(t, os.WriteFile(n.configFile(), []byte(text.String()), 0o644))
}
