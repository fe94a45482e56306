package outboxrelay_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"

	outboxrelay "github.com/outbox-relay/outbox-relay"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/embedded"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestErrorsKeepTheNameOfABlockingApplication(t *testing.T) {
	t.Parallel()
	const application = "outbox-relay -setup@host1"
	s := newShop(t, pgtest.NewDB(t), "mode", "polling")
	s.config.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	holder := s.db.Connect(t)
	if _, err := holder.Exec(t.Context(), "SET application_name = '"+application+"'; BEGIN; SELECT FROM outbox"); err != nil {
		t.Fatal(err)
	}
	// The setup needs an exclusive lock to add the position column. On a busy machine, it may give up before it has found the holder.
	var err error
	wait.Until(t, embedded.Timeout, "the setup names a backend", func(context.Context) error {
		if err = outboxrelay.Setup(t.Context(), s.config, ""); err != nil && !strings.Contains(err.Error(), "blocked by backend") {
			return err
		}
		return nil
	})
	for _, want := range []string{fmt.Sprintf("(application %q", application), "call outboxrelay.Setup again"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestErrorsKeepARejectedValue(t *testing.T) {
	t.Parallel()
	const value = "initial -slot.name x"
	_, err := outboxrelay.New(offline(map[string]string{"snapshot.mode": value}))
	if err == nil || !strings.Contains(err.Error(), value) || !strings.Contains(err.Error(), "- snapshot.mode: ") {
		t.Errorf("got %v, want the option without a dash, and the value %q", err, value)
	}
}

func TestProcedureForALostSlotCanBeFollowedFromItsFields(t *testing.T) {
	t.Parallel()
	s := setUpShop(t, pgtest.NewDB(t))
	if err := embedded.Start(t, s.config).AwaitReady(t).Stop(t); err != nil {
		t.Fatal(err)
	}
	conn := s.db.Connect(t)
	wait.Until(t, embedded.Timeout, "the slot is released and dropped", func(ctx context.Context) error {
		_, err := conn.Exec(ctx, `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database()`)
		return err
	})
	s.write(t, "waiting")

	err := embedded.Start(t, s.config).Wait(t)
	requireClass(t, err, outboxrelay.ErrIntervention)
	remedy, found := errors.AsType[*replication.Remedy](err)
	if !found || !strings.Contains(remedy.Err.Error(), "Stop writers that delete their rows") {
		t.Fatalf("no remedy with the precaution in: %v", err)
	}
	if entries := printed.Commands(t, err.Error(), printed.MapEntries); entries != remedy.Start {
		t.Errorf("the text has %s, and Start has %s", entries, remedy.Start)
	}
	if err := json.Unmarshal([]byte("{"+remedy.Start+"}"), &s.config.Options); err != nil {
		t.Fatal(err)
	}
	embedded.Start(t, s.config)
	s.requireKeys(t, "waiting")
}

func TestAdviceForAnUnsendableEventCanBePastedIntoOptions(t *testing.T) {
	t.Parallel()
	s := setUpShop(t, pgtest.NewDB(t))
	logged := make(chan string, 1)
	s.config.Logger = slog.New(slog.NewJSONHandler(onLog(func(line string) {
		var fields struct{ Error string }
		if json.Unmarshal([]byte(line), &fields) == nil && strings.Contains(fields.Error, "To skip this event") {
			select {
			case logged <- fields.Error:
			default:
			}
		}
	}), nil))
	relay := embedded.Start(t, s.config).AwaitReady(t)
	s.db.Exec(t, `INSERT INTO outbox VALUES (gen_random_uuid(), 'Order', 'large', 'Placed', to_jsonb(repeat('x', 2000000)))`)
	err := relay.Wait(t)
	requireClass(t, err, outboxrelay.ErrIntervention)
	select {
	case text := <-logged:
		if !strings.Contains(err.Error(), text) {
			t.Errorf("the log says\n%s\nbut Run returned\n%v", text, err)
		}
	default:
		t.Error("the advice was not logged")
	}

	entries := printed.Choice(t, err.Error(), "To skip this event")
	var skip map[string]string // for strings, JSON has the syntax of a Go map
	if err := json.Unmarshal([]byte("{"+entries+"}"), &skip); err != nil || len(skip) != 2 {
		t.Fatalf("%q is not two entries of Config.Options: %v", entries, err)
	}
	maps.Copy(s.config.Options, skip)
	s.write(t, "next")
	embedded.Start(t, s.config)
	s.requireKeys(t, "next")
}
