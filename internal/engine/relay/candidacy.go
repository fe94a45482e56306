package relay

import (
	"context"
	"errors"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
)

const (
	// deferralTime is how long a standby without Kafka leaves a free slot or lease to other relays. After
	// that it leads as a lone relay would, which keeps an idle slot moving.
	deferralTime = 10 * time.Second
	// partialDeferralTime applies if some brokers respond. The missing one has probably failed together with the leader.
	partialDeferralTime = probeTimeout
	// reprobeInterval limits the connections of a standby that is deferring.
	reprobeInterval = time.Second
)

// candidacy decides whether this relay may acquire a free slot or lease. Only a standby is held back:
// a relay that starts or reconnects knows of no other. The session loop owns it.
type candidacy struct {
	probe func(context.Context) error
	log   zerolog.Logger

	standby      bool
	admitted     bool      // a probe has passed since the slot or lease was last held
	led          bool      // the latest session was this relay's
	waitingSince time.Time // for another holder, in the current attempt
	deferUntil   time.Time // zero unless the slot or lease is being left to others
	probedAt     time.Time
}

// waiting records that the slot or lease is held. Just after a session, the holder may be that
// session's own walsender.
func (c *candidacy) waiting(now time.Time) {
	if c.waitingSince.IsZero() {
		c.waitingSince = now
	}
	c.standby = c.standby || !c.led || now.Sub(c.waitingSince) >= standbySettleTime
	c.deferUntil, c.admitted = time.Time{}, false
}

// attemptEnded records whether an attempt to open a source has made this relay the leader.
func (c *candidacy) attemptEnded(leads bool) {
	c.waitingSince, c.deferUntil, c.admitted = time.Time{}, time.Time{}, false
	if leads {
		c.standby, c.led = false, true
	}
}

// handedOver records that this relay has released the slot or lease for a standby.
func (c *candidacy) handedOver() { c.standby = true }

// mayLead probes Kafka afresh, because the standby's periodic check may predate the fault.
// One success covers all steps of a takeover, some of which hold locks.
func (c *candidacy) mayLead(ctx context.Context) bool {
	deferring := !c.deferUntil.IsZero()
	switch {
	case !c.standby, c.admitted, deferring && !time.Now().Before(c.deferUntil):
		return true
	case deferring && time.Since(c.probedAt) < reprobeInterval:
		return false
	}
	c.probedAt = time.Now()
	err := c.probe(ctx)
	if err != nil && !deferring && ctx.Err() == nil {
		deferral := deferralTime
		if errors.Is(err, kafkaread.ErrSomeUnreachable) {
			deferral = partialDeferralTime
		}
		c.deferUntil = c.probedAt.Add(deferral)
		c.log.Warn().Err(err).Stringer("for", deferral).Msg("standby cannot reach all Kafka brokers, so it lets other relays take over first")
	}
	c.admitted = err == nil
	return c.admitted
}
