package kafka

import (
	"context"
	"fmt"
)

// Ping returns nil if a bootstrap server, or a broker that the cluster has listed, accepts a new connection with the
// current credentials. It may be called from any goroutine.
func (p *Producer) Ping(ctx context.Context) error {
	k := checker{ctx: ctx, cfg: &p.cfg}
	defer k.close()
	var failed unreachable
	for _, addr := range p.role.Brokers.After(p.cfg.BootstrapServers) {
		err := k.reach(addr)
		if err == nil {
			// A standby has no session, so this is how it learns the brokers for a takeover.
			k.conn.learnBrokers(p.role.Brokers) //nolint:errcheck // the known brokers remain, and the next call tries again
			return nil
		}
		failed = append(failed, err)
	}
	return fmt.Errorf("connect to Kafka: %w", failed)
}
