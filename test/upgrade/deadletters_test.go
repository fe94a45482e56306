package upgrade_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// Stored format 6 adds the keys dead and key to a progress row's state. It needs no new setup, and release 6 runs on it.
func TestRelease6RunsOnOpenDeadLetters(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			testRelease6RunsOnOpenDeadLetters(t, mode)
		})
	}
}

func testRelease6RunsOnOpenDeadLetters(t *testing.T, mode string) {
	d, old, next := newDeployment(t), released(t, release.Sixth), current(t)
	args := []string{"-mode=" + mode, "-slot.recover", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + deadLetterTopic}
	deliver := func(version programs) {
		relay := d.relay(t, version, args...).Streaming(t)
		d.writeEvents(t)
		d.awaitTrue(t, `(SELECT done FROM outbox_relay WHERE mode = '`+mode+`' AND outbox = 'outbox'::regclass) >= (SELECT max(position) FROM outbox)`)
		d.stop(t, relay)
	}
	d.relay(t, old, append(args, "-setup")...).MustEnd(t, 0)
	deliver(old)

	want := pgtest.Lines(t, d.DB, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), 'not a topic', 'dead', 'Placed', '{}') RETURNING format('{[%s,%s)} aggregateid', position, position + 1)`)
	deliver(next)
	got := pgtest.Lines(t, d.DB, `SELECT concat_ws(' ', state ->> 'dead', state ->> 'key') FROM outbox_relay WHERE outbox = 'outbox'::regclass`)
	if !slices.Equal(got, want) {
		t.Fatalf("the keys dead and key are %q, want %q", got, want)
	}

	d.relay(t, old, append(args, "-setup")...).MustEnd(t, 0)
	d.relay(t, old, append(args, "-check")...).MustEnd(t, 0)
	d.pruner(t, old, "-once", "-retention=1h").MustEnd(t, 0)
	deliver(old)
	deliver(next)
	d.Exec(t, `DELETE FROM outbox WHERE aggregateid = 'dead'`)
	d.requireDeliveredOnce(t)
}
