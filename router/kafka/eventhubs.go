package kafka

import (
	"regexp"
	"slices"
	"time"
)

// Two defaults are lowered to the values that Azure recommends. Event Hubs closes a connection that sends more than
// 1,046,528 bytes in a request or is idle for 240 seconds.

var eventHubsAddress = regexp.MustCompile(`(?i)\.servicebus\.(windows\.net|chinacloudapi\.cn|usgovcloudapi\.net)\.?:\d+$`)

func (c *Config) usesEventHubs() bool {
	return slices.ContainsFunc(c.BootstrapServers, eventHubsAddress.MatchString)
}

// RequestLimit returns the max.request.size that a producer enforces.
func (c *Config) RequestLimit() int {
	if c.MaxRequestSize == DefaultMaxRequestSize && c.usesEventHubs() {
		return 1_000_000
	}
	return c.MaxRequestSize
}

func (c *Config) idleLimit() time.Duration {
	if c.MaxIdle == DefaultMaxIdle && c.usesEventHubs() {
		return 3 * time.Minute
	}
	return c.MaxIdle
}
