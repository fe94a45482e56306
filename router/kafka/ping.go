package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// pingHeadStart is how long Ping tries only the first address, so that a healthy cluster sees one connection.
const pingHeadStart = 500 * time.Millisecond

// Ping returns nil if a bootstrap server, or a broker that the cluster has listed, accepts a new connection with the
// current credentials. It may be called from any goroutine.
func (p *Producer) Ping(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	headStart, endHeadStart := context.WithTimeout(ctx, pingHeadStart)
	defer endHeadStart()
	addrs := p.role.Brokers.After(p.cfg.BootstrapServers)
	failed := make(unreachable, len(addrs))
	// Where packets are dropped, each attempt takes its whole timeout. One after another, those would add up.
	var attempts sync.WaitGroup
	var reached atomic.Bool
	for i, addr := range addrs {
		attempts.Go(func() {
			if failed[i] = p.ping(ctx, addr); failed[i] == nil {
				reached.Store(true)
				cancel()
			}
			endHeadStart()
		})
		if <-headStart.Done(); ctx.Err() != nil {
			break
		}
	}
	attempts.Wait()
	if reached.Load() {
		return nil
	}
	return fmt.Errorf("connect to Kafka: %w", slices.DeleteFunc(failed, func(err error) bool { return err == nil }))
}

func (p *Producer) ping(ctx context.Context, addr string) error {
	k := checker{ctx: ctx, cfg: &p.cfg}
	defer k.close()
	if err := k.reach(addr); err != nil {
		return err
	}
	// A standby has no session, so this is how it learns the brokers for a takeover.
	k.conn.learnBrokers(p.role.Brokers) //nolint:errcheck // the known brokers remain, and the next call tries again
	return nil
}
