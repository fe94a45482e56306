package outboxrelay_test

import (
	"errors"
	"strings"
	"testing"

	outboxrelay "github.com/outbox-relay/outbox-relay"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/embedded"
)

// stoppedShop has slot recovery, and a relay that has streamed and was shut down.
func stoppedShop(t *testing.T) *shop {
	t.Helper()
	s := emptyShop(t)
	if err := outboxrelay.Setup(t.Context(), s.config, s.db.DSN); err != nil {
		t.Fatal(err)
	}
	relay := embedded.Start(t, s.config)
	s.await(t, "EXISTS (SELECT FROM outbox_relay WHERE mode = 'replication' AND checkpoint_at IS NOT NULL)")
	if err := relay.AwaitReady(t).Stop(t); err != nil {
		t.Fatal(err)
	}
	s.await(t, "NOT EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database() AND active)")
	return s
}

// remedyAfter breaks a stoppedShop, writes the event "waiting", and returns the remedy of the next Run.
func remedyAfter(t *testing.T, fault string) (*shop, *replication.Remedy) {
	t.Helper()
	s := stoppedShop(t)
	s.db.Exec(t, strings.ReplaceAll(fault, "$role", "relay_"+s.db.Name))
	s.write(t, "waiting")

	err := embedded.Start(t, s.config).Wait(t)
	requireClass(t, err, outboxrelay.ErrConfig)
	remedy, found := errors.AsType[*replication.Remedy](err)
	if !found || !strings.Contains(err.Error(), "Setup") || strings.Contains(err.Error(), "\n\t") {
		t.Fatalf("want a remedy, and a text that asks only for the setup, got: %v", err)
	}
	return s, remedy
}

func TestRemedyHasTheStatementsThatTheSetupWouldExecute(t *testing.T) {
	t.Parallel()
	const loseSlot = "; SELECT pg_drop_replication_slot(current_database())"
	for name, c := range map[string]struct {
		fault   string
		hasThen bool
	}{
		"outbox grant":   {"REVOKE ALL ON outbox FROM $role" + loseSlot, false},
		"progress grant": {"REVOKE ALL ON outbox_relay FROM $role" + loseSlot, false},
		"publication":    {"DROP PUBLICATION outbox_relay", true},
		"unpublished":    {"ALTER PUBLICATION outbox_relay DROP TABLE outbox", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, remedy := remedyAfter(t, c.fault)
			if len(remedy.SQL) == 0 || (remedy.Then != "") != c.hasThen {
				t.Fatalf("got SQL %q and Then %q", remedy.SQL, remedy.Then)
			}
			for _, statement := range remedy.SQL {
				s.db.Exec(t, statement)
			}
			embedded.Start(t, s.config)
			s.requireKeys(t, "waiting")
		})
	}
}

func TestRemedyDoesNotPublishATableWithoutAProgressRow(t *testing.T) {
	t.Parallel()
	recreate := "DROP TABLE outbox; " + schema.DDL
	for name, fault := range map[string]string{
		"unpublished":         recreate,
		"publication":         "DROP PUBLICATION outbox_relay; " + recreate,
		"unreadable progress": "REVOKE ALL ON outbox_relay FROM $role; DELETE FROM outbox_relay; DROP PUBLICATION outbox_relay",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, remedy := remedyAfter(t, fault); remedy.SQL != nil || remedy.Then != "" || remedy.Start != "" {
				t.Errorf("got the remedy %#v", remedy)
			}
		})
	}
}
