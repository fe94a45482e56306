package deadletters_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const advice = "run -resend dead-letters"

func TestGaugeSurvivesARestartAndClearsAfterARedrive(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, mode)
		relay := r.start()
		r.awaitMetric(relay, openMetric, "0")
		dead := r.insert(tooLarge)
		r.awaitMetric(relay, openMetric, "1")

		relay.Stop(t)
		relay = r.start()
		r.requireListed(dead)
		r.awaitMetric(relay, openMetric, "1")
		relay.AwaitReady(t)
		if status := relay.Get(t, "/status"); !strings.Contains(status, advice) {
			t.Errorf("after a restart, the status does not mention the dead letter:\n%s", status)
		}

		r.Relay("-resend=dead-letters", "-resend.confirm", raisedLimit).MustEnd(t, 0)
		r.awaitMetric(relay, openMetric, "0")
		if status := relay.Get(t, "/status"); strings.Contains(status, advice) {
			t.Errorf("after the redrive, the status still asks for one:\n%s", status)
		}
		r.RequireDelivered()
		r.awaitStored()
		r.requireListed()
	})
}

// The standby last read the progress row before the dead letter. A gauge of 0 would resolve the alert.
func TestGaugeSurvivesATakeover(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, mode)
		leader := r.start()
		standby := r.Relay().Listening(t)
		standby.AwaitStatus(t, "it is a standby", func(s proctest.Status) bool { return s.State == "waiting_for_slot" })
		r.insert(tooLarge)
		r.awaitStored()
		leader.Stop(t)
		if r.metric(standby.Streaming(t), openMetric) == "0" {
			t.Error("the new leader reports no open dead letter")
		}
		r.awaitMetric(standby, openMetric, "1")
	})
}

// The leader takes no part in a resend, and must find its dead letter in the progress row.
func TestDeadLetterOfAResendIsOpenUntilItsRowIsDeleted(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, mode)
		relay := r.start(raisedLimit)
		large := r.insert(tooLarge)
		r.insert(small)
		r.awaitStored()
		r.requireListed()

		r.Relay("-resend=true", "-resend.confirm").MustEnd(t, exitIntervention)
		r.requireListed(large)
		r.awaitMetric(relay, openMetric, "1")
		r.Exec(`DELETE FROM outbox WHERE position = $1`, large)
		r.awaitMetric(relay, openMetric, "0")
	})
}

func TestGaugeIsAbsentWithoutSlotRecovery(t *testing.T) {
	t.Parallel()
	r := newRigWith(t, replication, deployment.Recommended, deployment.Config{Table: numberedTable, Options: []string{"slot.recover=false"}})
	relay := r.Relay().Streaming(t)
	r.insert(tooLarge)
	r.awaitMetric(relay, "outbox_relay_dead_letters_total", "1")
	if got := r.metric(relay, openMetric); got != "" {
		t.Errorf("the gauge is %s, although this relay does not record dead letters", got)
	}
}
