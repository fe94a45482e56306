package deadletters_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// newUnnumberedRig has sent a snapshot of three rows that are older than the position column. One is a dead letter.
func newUnnumberedRig(t *testing.T, mode string) *rig {
	t.Helper()
	r := newRigWith(t, mode, deployment.New, deployment.Config{
		Table:   `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id))`,
		Options: []string{"slot.recover=true", "snapshot.mode=initial"},
	})
	r.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), $1, gen_random_uuid(), 'Changed', jsonb_build_object('version', 1, 'padding', repeat('x', size))
		FROM unnest($2::int[]) size`, r.AggregateType("public"), []int{small, tooLarge, small})
	r.ApplyDDL()
	relay := r.start("-slot.create=" + strconv.FormatBool(mode == replication))
	r.requireListed(0)
	r.awaitMetric(relay, openMetric, "1")
	return r
}

func TestDeadLetterAtPositionZeroIsOpenUntilItIsResent(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newUnnumberedRig(t, mode)
		r.Relay("-resend=dead-letters", "-resend.confirm").MustEnd(t, exitIntervention)
		r.requireListed(0)
		r.Relay("-resend=dead-letters", "-resend.confirm", raisedLimit).MustEnd(t, 0)
		r.requireListed()
		r.RequireDelivered()
	})
}

func TestDeadLetterAtPositionZeroOutlivesKafkasCopy(t *testing.T) {
	t.Parallel()
	r := newUnnumberedRig(t, polling)
	var end kadm.Offsets
	end.AddOffset(r.deadTopic, 0, -1, -1)
	if _, err := kadm.NewClient(kafkatest.NewClient(t, kafkatest.Shared(t))).DeleteRecords(t.Context(), end); err != nil {
		t.Fatal(err)
	}
	r.insert(tooLarge) // a bookmark after this one must not hide the loss from the second run
	r.awaitStored()
	var statement string
	for range 2 {
		redrive := r.Relay("-resend=dead-letters", "-resend.confirm", raisedLimit)
		redrive.MustEnd(t, exitIntervention)
		r.requireListed(0)
		statement = printed.SQL(t, redrive.Stdout())
	}
	r.Relay("-resend=position = 0", "-resend.confirm", raisedLimit).MustEnd(t, 0)
	r.Exec(statement)
	r.Relay("-resend=dead-letters", "-resend.confirm").MustEnd(t, 0)
	r.requireListed()
}

// Only its record in the topic identifies a dead letter at position 0, and a redrive knows only the records that precede it.
func TestPositionZeroStaysOpenIfADeadLetterArrivesDuringTheRedrive(t *testing.T) {
	t.Parallel()
	r := newUnnumberedRig(t, replication)
	blocker := r.Connect()
	if _, err := blocker.Exec(t.Context(), `BEGIN; LOCK outbox`); err != nil {
		t.Fatal(err)
	}
	redrive := r.Relay("-resend=dead-letters", "-resend.confirm", raisedLimit, "-database.url", r.AdminURL())
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE usename = current_user AND wait_event_type = 'Lock')`)
	late := &kgo.Record{Topic: r.deadTopic, Headers: []kgo.RecordHeader{{Key: "id", Value: []byte("late")}}}
	if err := kafkatest.NewClient(t, kafkatest.Shared(t)).ProduceSync(t.Context(), late).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if _, err := blocker.Exec(t.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	redrive.MustEnd(t, exitIntervention, "run this command again")
	r.requireListed(0)

	r.Relay("-resend=dead-letters", "-resend.confirm", raisedLimit).MustEnd(t, 0)
	r.requireListed()
	r.RequireDelivered()
}

// Another resend writes its dead letter and then stores position 0, which changes nothing while that is listed.
// Here, it stores just before the redrive closes.
func TestPositionZeroStaysOpenIfAnotherProcessStoresItLast(t *testing.T) {
	t.Parallel()
	r := newUnnumberedRig(t, replication)
	producer := kafkatest.NewClient(t, kafkatest.Shared(t))
	other := r.Connect()
	if _, err := other.Exec(t.Context(), `BEGIN; SELECT FROM outbox_relay FOR NO KEY UPDATE`); err != nil {
		t.Fatal(err)
	}
	redrive := r.Relay("-resend=dead-letters", "-resend.confirm", raisedLimit, "-database.url", r.AdminURL())
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE usename = current_user AND wait_event_type = 'Lock')`)
	late := &kgo.Record{Topic: r.deadTopic, Headers: []kgo.RecordHeader{{Key: "id", Value: []byte("late")}}}
	if err := producer.ProduceSync(t.Context(), late).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if _, err := other.Exec(t.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	// On a slow machine, the redrive may give up on the lock first, which has another exit code.
	if code := redrive.AwaitEnd(t, time.Minute); code == 0 {
		t.Error("the redrive reports success, although it has not seen the last dead letter")
	}
	r.requireListed(0)

	r.Relay("-resend=dead-letters", "-resend.confirm", raisedLimit).MustEnd(t, 0)
	r.requireListed()
	r.RequireDelivered()
}

// A redrive that closes position 0 can lock the progress row for 5 s.
func TestResendWaitsForARedriveToStoreItsDeadLetter(t *testing.T) {
	t.Parallel()
	r := newUnnumberedRig(t, replication)
	r.Relay("-resend=dead-letters", "-resend.confirm", raisedLimit).MustEnd(t, 0)
	r.requireListed()
	redrive := r.Connect()
	if _, err := redrive.Exec(t.Context(), `BEGIN; SELECT FROM outbox_relay FOR NO KEY UPDATE`); err != nil {
		t.Fatal(err)
	}
	resend := r.Relay("-resend=position = 0", "-resend.confirm", "-database.url", r.AdminURL())
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity
		WHERE usename = current_user AND wait_event_type = 'Lock' AND query_start < clock_timestamp() - interval '5 s')`)
	if _, err := redrive.Exec(t.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	resend.MustEnd(t, exitIntervention)
	r.requireListed(0)
}
