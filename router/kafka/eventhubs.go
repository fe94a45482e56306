package kafka

import (
	"regexp"
	"slices"
	"time"
)

var eventHubsAddr = regexp.MustCompile(`(?i)\.servicebus\.(windows\.net|chinacloudapi\.cn|usgovcloudapi\.net)\.?:\d+$`)

// applyEventHubsLimits lowers two defaults to the values that Azure recommends. Event Hubs closes a
// connection that sends more than 1,046,528 bytes in a request or is idle for 240 seconds.
func (c *Config) applyEventHubsLimits() {
	if !slices.ContainsFunc(c.BootstrapServers, eventHubsAddr.MatchString) {
		return
	}
	if c.MaxRequestSize == DefaultMaxRequestSize {
		c.MaxRequestSize = 1_000_000
	}
	if c.MaxIdle == DefaultMaxIdle {
		c.MaxIdle = 3 * time.Minute
	}
}
