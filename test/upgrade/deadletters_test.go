package upgrade_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// Stored format 6 adds the keys dead and key to a progress row's state. It needs no new setup.
func TestPreviousReleaseRunsOnOpenDeadLetters(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			testPreviousReleaseRunsOnOpenDeadLetters(t, mode)
		})
	}
}

func testPreviousReleaseRunsOnOpenDeadLetters(t *testing.T, mode string) {
	d, old, next := newDeployment(t), released(t, release.Previous), current(t)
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

// Both releases add to the list and join its ranges. Only the current one knows the key filler.
func TestRelease7SharesOpenDeadLetters(t *testing.T) {
	t.Parallel()
	const perStart = 210 // more than the ranges that are stored
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			d, old, next := newDeployment(t), released(t, release.Seventh), current(t)
			args := []string{"-mode=" + mode, "-slot.recover", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + deadLetterTopic}
			d.relay(t, old, append(args, "-setup")...).MustEnd(t, 0)
			for start, version := range []programs{old, next, old, next} {
				d.Exec(t, `WITH positions AS (SELECT nextval(pg_get_serial_sequence('outbox', 'position')) n FROM generate_series(1, 2 * $1))
					INSERT INTO outbox (position, id, aggregatetype, aggregateid, type, payload) OVERRIDING SYSTEM VALUE
					SELECT n, gen_random_uuid(), 'not a topic', n, 'Placed', '{}' FROM positions WHERE n % 2 = 0`, perStart)
				relay := d.relay(t, version, args...).Streaming(t)
				d.awaitTrue(t, fmt.Sprintf(`(SELECT count(*) FROM outbox o, outbox_relay p WHERE p.mode = '%s'
					AND o.position <@ (p.state ->> 'dead')::int8multirange) = %d`, mode, (start+1)*perStart))
				d.stop(t, relay)
			}
		})
	}
}
