// Package eventhubs lowers two defaults to the values that Azure recommends. Event Hubs closes a
// connection that sends more than 1,046,528 bytes in a request or is idle for 240 seconds.
package eventhubs

import (
	"regexp"
	"slices"
	"time"
)

var address = regexp.MustCompile(`(?i)\.servicebus\.(windows\.net|chinacloudapi\.cn|usgovcloudapi\.net)\.?:\d+$`)

// MaxRequestSize returns the max.request.size to use with these bootstrap servers.
func MaxRequestSize(servers []string, configured, byDefault int) int {
	if configured == byDefault && slices.ContainsFunc(servers, address.MatchString) {
		return 1_000_000
	}
	return configured
}

// MaxIdle returns the connections.max.idle.ms to use with these bootstrap servers.
func MaxIdle(servers []string, configured, byDefault time.Duration) time.Duration {
	if configured == byDefault && slices.ContainsFunc(servers, address.MatchString) {
		return 3 * time.Minute
	}
	return configured
}
