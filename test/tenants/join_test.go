package tenants_test

import (
	"regexp"
	"strings"
	"testing"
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
