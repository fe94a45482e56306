package deadletters_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	exitUnconfirmed = 2
	exitUndecidable = 5

	invalidRows = `aggregatetype = 'not a topic'`
	// middleRows selects a few dead letters of the first batch, and neither its first nor its last.
	middleRows = invalidRows + ` AND position BETWEEN 400 AND 430`
)

// scatteredRig has more dead letters than the progress row has ranges, with delivered events between them.
type scatteredRig struct {
	*rig
	relay   *proctest.Relay
	admin   *kadm.Client
	options []string // of every run
}

func newScatteredRig(t *testing.T, mode string) *scatteredRig {
	t.Helper()
	r := &scatteredRig{rig: newRig(t, mode), admin: kadm.NewClient(kafkatest.NewClient(t, kafkatest.Shared(t)))}
	kafkatest.Topic(t, kafkatest.Shared(t), r.Topic("repaired"), 1)
	r.deadTopic += ".partitioned"
	kafkatest.Topic(t, kafkatest.Shared(t), r.deadTopic, 3)
	r.options = []string{"-errors.deadletterqueue.topic.name=" + r.deadTopic}
	r.relay = r.start(r.options...)
	r.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES (gen_random_uuid(), $1, 'first', 'Changed', '{}')`,
		r.AggregateType("repaired"))
	r.scatter(300)
	return r
}

// scatter writes dead letters, each after two valid events.
func (r *rig) scatter(deadLetters int) {
	r.t.Helper()
	r.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), CASE n % 3 WHEN 0 THEN 'not a topic' ELSE $1 END,
			CASE n % 3 WHEN 0 THEN gen_random_uuid()::text ELSE 'key' || n % 10 END, 'Changed', jsonb_build_object('version', n)
		FROM generate_series(1, 3 * $2::int + 1) n`, r.AggregateType("public"), deadLetters)
	r.awaitStored()
}

func (r *scatteredRig) run(exitCode int, args ...string) (stdout string) {
	r.t.Helper()
	command := r.Relay(append(args, r.options...)...)
	command.MustEnd(r.t, exitCode)
	return command.Stdout()
}

func (r *scatteredRig) redrive(exitCode int) {
	r.t.Helper()
	r.run(exitCode, "-resend=dead-letters", "-resend.confirm")
}

func (r *scatteredRig) restartWith(deadTopic string) {
	r.t.Helper()
	r.relay.Stop(r.t)
	r.options = []string{"-errors.deadletterqueue.topic.name=" + deadTopic}
	r.relay = r.start(r.options...)
}

func (r *scatteredRig) repair(condition string) {
	r.t.Helper()
	r.Exec(`UPDATE outbox SET aggregatetype = $1 WHERE `+condition, r.AggregateType("repaired"))
}

func endOffsets(t *testing.T, admin *kadm.Client, topic string) (ends kadm.Offsets, total int64) {
	t.Helper()
	listed, err := admin.ListEndOffsets(t.Context(), topic)
	if err != nil || listed.Error() != nil {
		t.Fatal(err, listed.Error())
	}
	listed.Each(func(end kadm.ListedOffset) { total += end.Offset })
	return listed.Offsets(), total
}

// expire removes the records of a topic, as retention does, except for those of some partitions.
func (r *scatteredRig) expire(topic string, except ...int32) {
	r.t.Helper()
	ends, _ := endOffsets(r.t, r.admin, topic)
	for _, partition := range except {
		ends.Delete(topic, partition)
	}
	if deleted, err := r.admin.DeleteRecords(r.t.Context(), ends); err != nil || deleted.Error() != nil {
		r.t.Fatal(err, deleted.Error())
	}
}

// finish repairs and resends the remaining dead letters, and requires that they all arrive. Both topics have expired by
// then, so that neither shows which rows were delivered. It returns the dry run, and how many delivered events were sent again.
func (r *scatteredRig) finish() (preview string, duplicates int64) {
	r.t.Helper()
	want := deployment.Query[[]string](r.Deployment, `SELECT array_agg(id::text) FROM outbox WHERE `+invalidRows)
	if _, records := endOffsets(r.t, r.admin, r.Topic("repaired")); records == 1 {
		r.expire(r.Topic("repaired"))
	}
	r.expire(r.Topic("public"))
	r.repair(invalidRows)
	_, before := endOffsets(r.t, r.admin, r.Topic("public"))
	preview = r.run(exitUnconfirmed, "-resend=dead-letters")
	r.redrive(0)
	r.requireListed()
	requireIDs(r.t, kafkatest.Shared(r.t).Addrs(), r.Topic("repaired"), want)
	_, after := endOffsets(r.t, r.admin, r.Topic("public"))
	return preview, after - before
}

func TestRedriveLeavesTheDeliveredEventsOfJoinedRangesAlone(t *testing.T) {
	t.Parallel()
	for name, history := range map[string]func(*scatteredRig){
		"restart":         func(r *scatteredRig) { r.restartWith(r.deadTopic) },
		"partial discard": func(r *scatteredRig) { r.Exec(`DELETE FROM outbox WHERE ` + middleRows) },
		"duplicates":      func(r *scatteredRig) { r.run(exitIntervention, "-resend="+middleRows, "-resend.confirm") },
		"rollback and discard": func(r *scatteredRig) {
			// Each dead letter is next to an unused position, and these are the closest ranges.
			r.Exec(`DO $$ BEGIN FOR i IN 1..5 LOOP
				PERFORM nextval(pg_get_serial_sequence('outbox', 'position'));
				INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES (gen_random_uuid(), 'not a topic', i, 'Changed', '{}');
				END LOOP; END $$`)
			r.awaitStored()
			r.Exec(`DELETE FROM outbox WHERE ` + middleRows)
		},
		"complete redrive": func(r *scatteredRig) {
			r.repair(invalidRows)
			r.redrive(0)
			r.expire(r.deadTopic)
		},
		"partial redrive": func(r *scatteredRig) {
			r.repair(invalidRows + ` AND position % 2 = 0`)
			r.scatter(300)
			r.redrive(exitIntervention)
		},
		"rejected redrives": func(r *scatteredRig) {
			for range 2 { // with -skip.id, a redrive tries every event
				r.run(exitIntervention, "-resend=dead-letters", "-resend.confirm", "-skip.id=none")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newScatteredRig(t, polling)
			history(r)
			r.scatter(300)
			if preview, duplicates := r.finish(); duplicates != 0 || strings.Contains(preview, "possible") {
				t.Errorf("%d delivered events were sent again, after this dry run:\n%s", duplicates, preview)
			}
		})
	}
}

func TestAuditCountsOnlyTheDeadLettersOfJoinedRanges(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newScatteredRig(t, mode)
		r.expire(r.Topic("public"))
		for condition, want := range map[string]string{"true": "not resent: 300 ", "position > 452": "not resent: 150 "} {
			if report := r.run(exitUndecidable, "-verify="+condition); !strings.Contains(report, want) {
				t.Errorf("the report lacks %q:\n%s", want, report)
			}
		}
	})
}

// In each case, new dead letters make the topic look complete.
func TestRedriveOfJoinedRangesLosesNothingWithoutEveryCopy(t *testing.T) {
	t.Parallel()
	for name, history := range map[string]func(*scatteredRig){
		"deleted": func(r *scatteredRig) {
			if err := kafkatest.Shared(r.t).DeleteTopic(r.t.Context(), r.deadTopic); err != nil {
				r.t.Fatal(err)
			}
			r.restartWith(r.deadTopic)
		},
		"renamed": func(r *scatteredRig) { r.restartWith(r.deadTopic + ".other") },
		"renamed and back": func(r *scatteredRig) {
			r.restartWith(r.deadTopic + ".other")
			r.scatter(3)
			r.restartWith(r.deadTopic)
		},
		"one partition expired": func(r *scatteredRig) { r.expire(r.deadTopic, 0, 2) },
		"expired, and most are duplicated": func(r *scatteredRig) {
			r.expire(r.deadTopic)
			r.run(exitIntervention, "-resend="+invalidRows+" AND NOT ("+middleRows+")", "-resend.confirm")
		},
		"expired after a partial discard and redrive": func(r *scatteredRig) {
			r.Exec(`DELETE FROM outbox WHERE ` + middleRows)
			r.repair(invalidRows + ` AND position < 100`)
			r.redrive(exitIntervention)
			r.expire(r.deadTopic, 1)
		},
		"state of release 7": func(r *scatteredRig) {
			r.Exec(`UPDATE outbox_relay SET state = state - 'filler'`)
			r.expire(r.deadTopic)
		},
		"changed ids": func(r *scatteredRig) { r.Exec(`UPDATE outbox SET id = gen_random_uuid() WHERE ` + middleRows) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newScatteredRig(t, replication)
			history(r)
			r.scatter(300)
			if preview, _ := r.finish(); !strings.Contains(preview, "only possible dead letters") {
				t.Errorf("the dry run does not admit its doubt:\n%s", preview)
			}
		})
	}
}

func requireIDs(t *testing.T, brokers []string, topic string, ids []string) {
	t.Helper()
	kafkatest.Read(t, brokers, func(records []*kgo.Record) bool {
		arrived := map[string]bool{}
		for _, record := range records {
			arrived[kafkatest.Header(record, "id")] = true
		}
		return !slices.ContainsFunc(ids, func(id string) bool { return !arrived[id] })
	}, topic)
}
