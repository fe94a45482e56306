package kafka

import "time"

// SetBrokerWaits replaces how long the relay waits for missing brokers before it creates a weaker topic.
func (c *Config) SetBrokerWaits(period time.Duration) {
	c.brokerWaits = brokerWaits{forReplicas: period, forMinimum: period}
}
