package upgrade_test

import "testing"

var retryTimeoutArgs = []string{
	"-errors.retry.timeout=500", "-errors.retry.delay.max.ms=50", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + deadLetterTopic,
}

func TestRetryTimeoutExitsDuringAnOutage(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	relay := d.relay(t, current(t), retryTimeoutArgs...).Streaming(t)
	d.brokerDown.Store(true)
	d.writeEvents(t)
	relay.MustEnd(t, exitRestart, "errors.retry.timeout expired")
	d.brokerDown.Store(false)
	d.relay(t, current(t))
	d.requireDelivered(t)
}
