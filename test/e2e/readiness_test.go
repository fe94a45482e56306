package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func inBothModes(t *testing.T, test func(t *testing.T, r *rig, mode string)) {
	t.Run("replication", func(t *testing.T) {
		t.Parallel()
		test(t, newRig(t, setup{plain: true}), replicationMode)
	})
	t.Run("polling", func(t *testing.T) {
		t.Parallel()
		test(t, newPolledRig(t), pollingMode)
	})
}

// insertBlocked commits events for a topic that does not exist, each followed by
// healthy events for one that does. It returns the blocked aggregate type.
func (r *rig) insertBlocked(t *testing.T, blocked, healthy int) string {
	t.Helper()
	missing := r.types[0] + ".missing"
	r.run(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), CASE WHEN n % $1::int = 0 THEN $2 ELSE $3 END, 'k', 'T', '{}' FROM generate_series(0, $4::int - 1) n`,
		healthy+1, missing, r.types[1], blocked*(healthy+1))
	return missing
}

func TestBlockedTopicPausesOthersOnlyWhenItFillsQueue(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, r *rig, mode string) {
		p := r.stream(t, mode, "-max.queue.size", "600", "-max.queue.size.in.bytes", "1048576")
		missing := r.insertBlocked(t, 20, 300)
		awaitBody(t, p, "/metrics", `outbox_relay_events_total\{.*customer"\} 6000\n`)
		awaitBody(t, p, "/metrics", `outbox_relay_waiting_events\{aggregate_type="`+missing+`",.*topic="`+load.Topic(missing)+`"\} 20\n`)

		r.insertBlocked(t, 600, 0)
		awaitBody(t, p, "/readyz", `queue is full with 600 .* all topics are paused`)
		kafkatest.Topic(t, kafkatest.Shared(t), load.Topic(missing), 1)
		awaitBody(t, p, "/metrics", `outbox_relay_events_total\{.*missing"\} 620\n`)
		p.AwaitReady(t)
		p.Stop(t)
	})
}

func TestShutdownDuringReconnectReportsUnacknowledgedEvents(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, r *rig, mode string) {
		p := r.stream(t, mode)
		r.insertBlocked(t, 20, 0)
		p.AwaitUnacked(t, 20)
		pgtest.NewDB(t).Exec(t, `ALTER DATABASE `+r.db.Name+` ALLOW_CONNECTIONS false`)
		r.run(t, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()`)
		awaitBody(t, p, "/readyz", "not currently accepting connections")
		p.Send(t, syscall.SIGTERM)
		p.MustEnd(t, 4, "20 events unacknowledged", strings.TrimPrefix(mode, "-mode=")+" session lost")
	})
}

func TestHealthyStandbyReportsNoProblem(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, r *rig, mode string) {
		r.stream(t, mode)
		standby := r.launch(t, mode).Listening(t)
		standby.AwaitStatus(t, "it stands by", func(s proctest.Status) bool { return s.State == "waiting_for_slot" })
		if reason := standby.AwaitRed(t, patience); !strings.Contains(reason, "standby") || strings.Contains(reason, "broker") {
			t.Errorf("/readyz is %q, want only the standby state", reason)
		}
		standby.Stop(t)
		if log := standby.Stderr(); strings.Contains(log, `"level":"warn"`) {
			t.Errorf("a healthy standby logged a warning:\n%s", log)
		}
	})
}

// Rows that waited in the table are old, however recently they were read.
func TestPollingAgeIncludesTimeInTable(t *testing.T) {
	t.Parallel()
	r := newPolledRig(t)
	p := r.stream(t, pollingMode, "-max.queue.size", "1", "-ready.max-age", "4s")
	first := r.insertBlocked(t, 2, 0)
	p.AwaitUnacked(t, 1)
	r.run(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type) VALUES (gen_random_uuid(), $1, 'k', 'T')`, first+"2")
	awaitBody(t, p, "/readyz", "ready.max-age")
	unblocked := time.Now()
	kafkatest.Topic(t, kafkatest.Shared(t), load.Topic(first), 1)
	awaitBody(t, p, "/metrics", `outbox_relay_waiting_events\{.*missing2"\} 1\n`)
	var status struct{ Unacked struct{ Oldest time.Time } }
	if err := json.Unmarshal([]byte(p.Get(t, "/status")), &status); err != nil {
		t.Fatal(err)
	}
	if oldest := status.Unacked.Oldest; oldest.IsZero() || !oldest.Before(unblocked) {
		t.Errorf("the event counts as committed at %v, but it was in the table before %v", oldest, unblocked)
	}
}

func TestPollerIsNotReadyWhileEventsVanish(t *testing.T) {
	t.Parallel()
	r := newPolledRig(t)
	p := r.stream(t, pollingMode)
	p.AwaitReady(t)
	wait.Until(t, patience, "/readyz reports the deleted events", func(context.Context) error {
		r.run(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type) VALUES (gen_random_uuid(), 'a', 'k', 'T'); DELETE FROM outbox`)
		if body := p.Get(t, "/readyz"); !strings.Contains(body, "deleted") {
			return errors.New(body)
		}
		return nil
	})
}

func TestFrozenRegistryIsNotBlamedOnBrokers(t *testing.T) {
	t.Parallel()
	frozen := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.Method == http.MethodPost {
			<-t.Context().Done()
		}
		w.WriteHeader(http.StatusNotFound)
	}))
	t.Cleanup(frozen.Close)
	r := newRig(t, setup{plain: true})
	p := r.stream(t, "-value.converter", "avro", "-value.converter.schema.registry.url", frozen.URL)
	p.AwaitReady(t)
	r.insert(t, "a")
	p.AwaitRed(t, patience, "schema registry")
}
