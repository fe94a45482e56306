package tenants_test

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func TestTenantIsSetUpDuringAModeSwitch(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := start(t, mode, nil)
		// This is the row of a setup that read the mode just before the relay changed it.
		r.Exec(`CREATE FUNCTION outdated() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
				NEW.mode := CASE NEW.mode WHEN 'polling' THEN 'replication' ELSE 'polling' END; RETURN NEW; END $$;
			CREATE TRIGGER outdated BEFORE INSERT ON outbox_relay FOR EACH ROW EXECUTE FUNCTION outdated()`)
		r.create("t1")
		r.write("t1")
		r.setUp()
		r.write("t1", "public")
		r.must(r.judge().AtLeastOnce())

		r.relay.Stop(t)
		r.create("t2")
		r.setUp()
		r.write("t2", "public")
		r.restart()
		r.must(r.judge().AtLeastOnce())
	})
}

func TestSwitchToPollingNeedsEveryTenantSetUp(t *testing.T) {
	t.Parallel()
	const exitConfig = 2
	r := start(t, streaming, nil)
	r.stopAndReleaseSlot()
	r.create("t1")
	r.write("t1", "public")

	r.mode = polling
	options := []string{tablesOption, tables, "-mode", polling}
	r.Relay(options...).MustEnd(t, exitConfig, "has no progress row for t1.outbox", "with the same options and -setup")

	// A setup for polling does not publish the table. It prints that statement, because the switch begins with a stream.
	output, code := r.Shell(printed.AsAdministrator + `outbox-relay -config outbox.conf -setup '` + strings.Join(options, "' '") + `'`)
	step, _ := printed.Read(t, output).Choose("")
	statements := step.All(printed.Statement)
	if code != exitConfig || len(statements) != 1 {
		t.Fatalf("-setup exited with code %d, want %d and one statement:\n%s", code, exitConfig, output)
	}
	r.Exec(statements[0])
	r.write("t1", "public")
	r.relay = r.Relay(options...).Listening(t)
	r.must(r.judge().AtLeastOnce())
}

func TestFirstEventsOfATenantArriveOnceAndInOrder(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := start(t, mode, nil, "transactional.id=tenants", "topic.creation.enable=true")
		r.create("t1", "t2")
		r.write("t1", "t1", "t2")
		application, written := r.Connect(), make(chan error, 1)
		go func() { // right after the setup's commit
			_, err := application.Exec(t.Context(), `DO $$ BEGIN
				WHILE NOT EXISTS (SELECT FROM outbox_relay WHERE outbox = 't2.outbox'::regclass) LOOP PERFORM pg_sleep(0.01); END LOOP;
				END $$; `+r.eventSQL("t2"))
			written <- err
		}()
		r.setUp()
		r.must(<-written)
		r.write("t1")
		r.must(r.judge().ExactlyOnce())

		r.relay.Stop(t)
		r.create("t3")
		r.write("t3")
		r.setUp()
		r.write("public", "t3", "t3")
		r.restart()
		r.must(r.judge().ExactlyOnce())
	})
}

func TestEmptyTenantJoinsWithoutARecovery(t *testing.T) {
	t.Parallel()
	r := start(t, streaming, nil)
	r.create("t1")
	r.setUp()
	commit := r.lock(strings.ReplaceAll(r.eventSQL("t1"), "'t1'", "'first position'"))
	r.write("t1")
	commit()
	r.must(r.judge().ExactlyOnce())
	if metrics := r.relay.Get(t, "/metrics"); regexp.MustCompile(`(?m)^outbox_relay_slot_recoveries_total.* [1-9]`).MatchString(metrics) {
		t.Error("a recovery started")
	}
}

// The relay's first session has no checkpoint when it starts, and the tenant writes throughout its setup.
func TestBusyTenantJoinsTheFirstSession(t *testing.T) {
	t.Parallel()
	d := deployment.New(t, deployment.Config{FakeKafka: true, Options: []string{"slot.recover=true"}})
	r := &rig{Deployment: d, t: t, mode: streaming}
	r.Exec(`CREATE SEQUENCE audit.version; ALTER TABLE outbox ALTER id SET DEFAULT gen_random_uuid()`)
	r.ApplyDDL()
	r.CreateSlot()
	r.restart()
	r.Await(`SELECT checkpoint_at IS NOT NULL FROM outbox_relay`)
	r.create("t1")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r.write("t1")
	load := &steadyLoad{rig: r, tenants: []string{"t1", "t1", "t1"}}
	conn, ended := r.Connect(), make(chan error, 1)
	go func() { ended <- load.run(ctx, conn) }()
	r.setUp()
	r.must(r.judgeAfter(stop, ended).AtLeastOnce())
}
