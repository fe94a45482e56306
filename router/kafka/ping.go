package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// pingHeadStart is how long Ping tries only the first address, so that a healthy cluster sees few connections.
const pingHeadStart = 500 * time.Millisecond

// Ping returns nil if one of the brokers that the cluster lists accepts a new connection with the current credentials.
// A bootstrap server is not enough, because events go only to the listed addresses. It may be called from any goroutine.
func (p *Producer) Ping(ctx context.Context) error {
	// The bootstrap servers come first, so that a standby follows a cluster that has moved.
	reached, err := tryAny(ctx, p.role.Brokers.After(p.cfg.BootstrapServers), p.learnFrom)
	if err != nil {
		return fmt.Errorf("connect to Kafka: %w", err)
	}
	listed := p.role.Brokers.After(nil)
	if slices.Contains(listed, reached) {
		return nil
	}
	if _, err := tryAny(ctx, listed, p.logIn); err != nil {
		return fmt.Errorf("connect to Kafka: %s responds, but none of the addresses in the brokers' advertised.listeners does: %w", reached, err)
	}
	return nil
}

// tryAny returns an address for which try has succeeded, or the errors of all.
func tryAny(ctx context.Context, addrs []string, try func(ctx context.Context, addr string) error) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	headStart, endHeadStart := context.WithTimeout(ctx, pingHeadStart)
	defer endHeadStart()
	failed := make(unreachable, len(addrs))
	// Where packets are dropped, each attempt takes its whole timeout. One after another, those would add up.
	var attempts sync.WaitGroup
	var reached atomic.Pointer[string]
	for i, addr := range addrs {
		attempts.Go(func() {
			if failed[i] = try(ctx, addr); failed[i] == nil {
				reached.Store(&addr)
				cancel()
			}
			endHeadStart()
		})
		if <-headStart.Done(); ctx.Err() != nil {
			break
		}
	}
	attempts.Wait()
	if addr := reached.Load(); addr != nil {
		return *addr, nil
	}
	return "", slices.DeleteFunc(failed, func(err error) bool { return err == nil })
}

// learnFrom stores the brokers that addr lists. A standby has no session, so this is how it learns them for a takeover.
func (p *Producer) learnFrom(ctx context.Context, addr string) error {
	k := checker{ctx: ctx, cfg: &p.cfg}
	defer k.close()
	return k.bootstrap(addr, p.role.Brokers)
}

func (p *Producer) logIn(ctx context.Context, addr string) error {
	k := checker{ctx: ctx, cfg: &p.cfg}
	defer k.close()
	return k.reach(addr)
}
