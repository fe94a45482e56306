package check_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/internal/setup/check"
)

// judgement is how the check treats a faulty topic.
type judgement string

const (
	ignored   judgement = "ignored"
	mentioned judgement = "a warning without a repair"
	qualified judgement = "an error with a repair and a caveat"
	repaired  judgement = "an error with a repair"
)

func judgementOf(t *testing.T, report check.Report, topic string) judgement {
	t.Helper()
	findings := find(report, "kafka.topic "+topic)
	if findings == nil {
		return ignored
	}
	f := worst(t, report, "kafka.topic "+topic)
	hasCaveat := strings.Contains(f.Message, "only if this relay's events go to it")
	switch {
	case f.Level == check.Error && f.Repair != "" && hasCaveat:
		return qualified
	case f.Level == check.Error && f.Repair != "":
		return repaired
	}
	for _, f := range findings {
		if f.Repair != "" || f.Level == check.Error || !hasCaveat {
			t.Errorf("unexpected finding %+v", f)
		}
	}
	return mentioned
}

// createFaulty creates topics with too few partitions, that require more replicas than they have.
func (r *rig) createFaulty(t *testing.T, names ...string) {
	t.Helper()
	r.config.Kafka.TopicCreation.Enable, r.config.Kafka.TopicCreation.Partitions = true, 12
	created, err := newAdmin(t, r.config.Kafka.BootstrapServers[0]).CreateTopics(t.Context(), 1, 1, map[string]*string{"min.insync.replicas": new("2")}, names...)
	if err != nil || created.Error() != nil {
		t.Fatal(err, created.Error())
	}
}

func (r *rig) produceTo(t *testing.T, topic string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.config.Kafka.BootstrapServers...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func (r *rig) insertFor(t *testing.T, aggregateType string) {
	t.Helper()
	r.db.Exec(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type) VALUES (gen_random_uuid(), $1, '1', 'Placed')`, aggregateType)
}

func TestOnlyTheRelaysTopicsAreRepaired(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		replacement  string
		rows         bool
		own, foreign judgement
	}{
		{"${routedByValue}", true, repaired, ignored},
		{"${routedByValue}", false, ignored, ignored},
		{"prod.${routedByValue}", true, repaired, mentioned},
		{"prod.${routedByValue}", false, mentioned, mentioned},
		{"${routedByValue}.events", true, repaired, mentioned},
		{"${routedByValue}s", false, mentioned, mentioned},
		{"outbox.event.${routedByValue}", true, repaired, mentioned},
		{"outbox.event.${routedByValue}", false, qualified, qualified},
	} {
		t.Run(fmt.Sprint(tt.replacement, " with rows ", tt.rows), func(t *testing.T) {
			t.Parallel()
			r := newRig(t, nil)
			r.router.RouteTopicReplacement = tt.replacement
			own, foreign := strings.Replace(tt.replacement, "${routedByValue}", "order", 1), strings.Replace(tt.replacement, "${routedByValue}", "mail", 1)
			r.createFaulty(t, own, foreign)
			r.db.Exec(t, "GRANT SELECT ON outbox TO "+r.role)
			r.produceTo(t, foreign)
			if tt.rows {
				r.insertFor(t, "order")
			}
			report := r.run(t)
			if own, foreign := judgementOf(t, report, own), judgementOf(t, report, foreign); own != tt.own || foreign != tt.foreign {
				t.Errorf("got %q and %q, want %q and %q:\n%s", own, foreign, tt.own, tt.foreign, text(t, report))
			}
			if fails := tt.own == repaired || tt.own == qualified; fails != (report.ExitCode != 0) {
				t.Errorf("the exit code is %d:\n%s", report.ExitCode, text(t, report))
			}
		})
	}
}

func TestTheRelaysTopicIsCheckedAmongMany(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.router.RouteTopicReplacement = "prod.${routedByValue}"
	names := []string{"prod.z"}
	for i := range 60 {
		names = append(names, fmt.Sprint("prod.a", i))
	}
	r.createFaulty(t, names...)
	r.db.Exec(t, "GRANT SELECT ON outbox TO "+r.role)
	r.insertFor(t, "z")
	if got := judgementOf(t, r.run(t), "prod.z"); got != repaired {
		t.Errorf("got %q", got)
	}
}

// A table that comes from Debezium has no position, and its first rows may be years old.
func TestTheNewestRowsOfALargeTableWithoutAPositionAreSampled(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.createFaulty(t, "outbox.event.invoice")
	r.produceTo(t, "outbox.event.invoice")
	r.db.Exec(t, "ALTER TABLE outbox DROP COLUMN IF EXISTS position")
	r.db.Exec(t, "GRANT SELECT ON outbox TO "+r.role)
	r.db.Exec(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type) SELECT gen_random_uuid(), 'Order', '1', 'Placed' FROM generate_series(1, 60000)`)
	r.insertFor(t, "invoice")
	if got := judgementOf(t, r.run(t), "outbox.event.invoice"); got != repaired {
		t.Errorf("got %q", got)
	}
}

func TestTheCheckSaysWhenItKnowsNoEventTopic(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.router.RouteTopicReplacement = "${routedByValue}"
	if f := worst(t, r.run(t), "kafka.topics"); f.Level != check.Warning || !strings.Contains(f.Message, "not checked") {
		t.Errorf("without SELECT, got %+v", f)
	}
	r.db.Exec(t, "GRANT SELECT ON outbox TO "+r.role)
	if f := worst(t, r.run(t), "kafka.topics"); f.Level != check.OK || !strings.Contains(f.Message, "none was checked") {
		t.Errorf("without rows, got %+v", f)
	}
}

func TestTopicOfANewAggregateTypeIsRepairedBeforeItsFirstEvent(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.createFaulty(t, "outbox.event.invoice")
	r.db.Exec(t, "GRANT SELECT ON outbox TO "+r.role)
	r.insertFor(t, "Order")
	report := r.run(t)
	if out := text(t, report); report.ExitCode != 0 || !strings.Contains(out, "--alter --topic outbox.event.invoice --partitions 12") {
		t.Errorf("got exit code %d and\n%s", report.ExitCode, out)
	}
}

// Old rows may have a topic that was deleted, or a value that became a dead letter.
func TestRowsWithoutATopicDoNotFailTheCheck(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.router.RouteTopicReplacement = "${routedByValue}"
	r.insertFor(t, "retired")
	r.insertFor(t, "no topic's name")
	if f := worst(t, r.run(t), "kafka.topics"); !strings.Contains(f.Message, "could not be sampled") {
		t.Errorf("without SELECT, got %+v", f)
	}
	r.db.Exec(t, "GRANT SELECT ON outbox TO "+r.role)
	report := r.run(t)
	if f := worst(t, report, "kafka.topic retired"); report.ExitCode != 0 || f.Level != check.Warning || !strings.Contains(f.Repair, "--create --topic retired") {
		t.Errorf("got\n%s", text(t, report))
	}
}
