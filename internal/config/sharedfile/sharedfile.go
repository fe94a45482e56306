// Package sharedfile says how outbox-relay and outbox-pruner read one configuration file.
//
// Each program knows only the names of the other's options, from a list that make docs generates.
// That keeps the Kafka client out of the pruner's binary.
package sharedfile

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// Prefix marks a line that is for the pruner only.
const Prefix = "pruner."

var (
	//go:embed relay.txt
	relayOptions string
	//go:embed pruner.txt
	prunerOptions string
)

// Relay returns the relay's view of a shared file.
func Relay() options.Sharing {
	return options.Sharing{PeerProgram: "outbox-pruner", Peer: strings.Fields(prunerOptions), Prefix: Prefix}
}

// Pruner returns the pruner's view of a shared file.
func Pruner() options.Sharing {
	password := []string{"database.password", "database.password.file"}
	database := slices.DeleteFunc(strings.Fields(relayOptions), func(name string) bool { return !strings.HasPrefix(name, "database.") })
	return options.Sharing{
		PeerProgram: "outbox-relay",
		Peer:        strings.Fields(relayOptions),
		Prefix:      Prefix,
		OwnPrefix:   true,
		PeerImports: looksLikeDebezium,
		Conflicting: []string{"web.listen-address", "batch.size"}, // the relay's batch.size counts bytes
		// A role of the pruner's own must not be combined with the relay's credentials, nor its URL with any part of the relay's.
		// Package prunerconfig then restores the TLS options, and the credentials of the same role.
		Replaces: map[string][]string{
			"database.url":           database,
			"database.user":          password,
			"database.password":      password,
			"database.password.file": password,
		},
		Overrides: map[string][]string{"database.url": {"database.url", "database.hostname"}},
	}
}
