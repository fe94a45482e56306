package upgrade_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// rejectRecords makes the broker fail every produce request, until the returned function is called.
func (d *deployment) rejectRecords() (accept func()) {
	var accepts atomic.Bool
	d.cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		d.cluster.KeepControl()
		return nil, errors.New("records are rejected"), !accepts.Load()
	})
	return func() { accepts.Store(true) }
}

// The first relay is killed while it polls the rows that were written since the setup.
func TestPreviousReleaseSharesAnInterruptedFirstStart(t *testing.T) {
	t.Parallel()
	for name, order := range map[string][2]programs{
		"upgrade":  {released(t, release.Previous), current(t)},
		"rollback": {current(t), released(t, release.Previous)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, begins, completes := newDeployment(t), order[0], order[1]
			args := []string{"-slot.recover", "-lease.duration=1s"}
			d.relay(t, begins, append(args, "-setup")...).MustEnd(t, 0)
			writers := d.startWriters(t)
			acceptRecords := d.rejectRecords()
			relay := d.relay(t, begins, args...)
			d.awaitTrue(t, `EXISTS (SELECT FROM outbox_relay WHERE mode = 'polling' AND owner IS NOT NULL)`)
			writers.awaitMore(t)
			relay.Kill(t)
			d.stop(t)

			acceptRecords()
			d.relay(t, completes, args...)
			d.awaitCheckpoint(t)
			writers.awaitMore(t)
			writers.stop()
			d.requireDelivered(t)
			d.requireSlots(t, d.slot)
		})
	}
}
