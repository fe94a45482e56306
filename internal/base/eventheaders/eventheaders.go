// Package eventheaders defines the format of the column that holds an event's headers: a JSON object with one member
// per header. The router reads it, and package outbox applies the same rules before it writes one.
package eventheaders

import "strings"

// Max is the largest number of headers in one column. It bounds the memory and the time that one row can take.
const Max = 256

// Reserved reports whether a name is unavailable to events under every configuration of the relay.
func Reserved(name string) bool {
	if !strings.HasPrefix(name, "__") {
		return name == "" || name == "id"
	}
	return strings.HasPrefix(name, "__debezium.") || strings.HasPrefix(name, "__connect.errors.") || strings.HasPrefix(name, "__outbox_relay.")
}
