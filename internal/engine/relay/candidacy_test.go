package relay

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
)

func TestCandidacyDefersOnlyAStandbyWithoutKafka(t *testing.T) {
	t.Parallel()
	errNoBroker := errors.New("no broker responds")
	standby := func(c *candidacy) { c.waiting(time.Now()) }
	for name, test := range map[string]struct {
		history func(*candidacy)
		kafka   error
		want    time.Duration
	}{
		"first start":         {func(*candidacy) {}, errNoBroker, 0},
		"standby with Kafka":  {standby, nil, 0},
		"standby without it":  {standby, errNoBroker, deferralTime},
		"standby with a part": {standby, kafkaread.ErrSomeUnreachable, partialDeferralTime},
		"leader that waits for its own walsender": {func(c *candidacy) {
			c.attemptEnded(true)
			c.waiting(time.Now())
		}, errNoBroker, 0},
		"leader that was replaced": {func(c *candidacy) {
			c.attemptEnded(true)
			c.waiting(time.Now())
			c.waiting(time.Now().Add(standbySettleTime))
		}, errNoBroker, deferralTime},
		"leader that handed over": {func(c *candidacy) {
			c.attemptEnded(true)
			c.handedOver()
		}, errNoBroker, deferralTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &candidacy{log: zerolog.Nop(), probe: func(context.Context) error { return test.kafka }}
				test.history(c)
				began := time.Now()
				for !c.mayLead(t.Context()) && time.Since(began) < time.Minute {
					<-time.After(reprobeInterval / 4)
				}
				if waited := time.Since(began); waited != test.want {
					t.Errorf("it deferred for %s, want %s", waited, test.want)
				}
				test.kafka = errNoBroker
				if !c.mayLead(t.Context()) {
					t.Error("it stopped in the middle of the takeover")
				}
			})
		})
	}
}
