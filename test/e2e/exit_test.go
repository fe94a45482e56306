package e2e_test

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// TestWrongConfigurationExitsWith2 covers what only another configuration can mend. None of it may be retried.
func TestWrongConfigurationExitsWith2(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{dead: true})
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	tests := []struct {
		name  string
		args  []string
		words []string
	}{
		{"several mistakes at once", []string{"-slot.nmae", "x", "-batch.size", "0", "-compression.type", "zip"}, []string{"slot.name", "batch.size", "compression.type"}},
		{"missing database", []string{"-database.dbname", "not_there"}, []string{"not_there"}},
		{"missing table", []string{"-table.include.list", "public.not_there"}, []string{"public.not_there", "-setup"}},
		{"port of the HTTP endpoint is taken", []string{"-web.listen-address", taken.Addr().String()}, []string{taken.Addr().String(), "in use"}},
		{"column of an option is missing", []string{"-table.field.event.key", "not_there"}, []string{"not_there"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { r.launch(t, test.args...).MustEnd(t, exitConfig, test.words...) })
	}
}

// TestLostSlotExitsWith3 lets the server remove WAL that the slot needs, while the relay waits for Kafka.
func TestLostSlotExitsWith3(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{dead: true, server: pgtest.New(t, pgserver.Config{Settings: map[string]string{"max_slot_wal_keep_size": "1MB"}})})
	p := r.stream(t)
	r.insert(t, "a")
	p.AwaitUnacked(t, 1)
	r.run(t, `CREATE TABLE filler (n int)`)
	wait.Until(t, patience, "the slot is lost", func(ctx context.Context) error {
		for _, sql := range []string{`INSERT INTO filler VALUES (1)`, `SELECT pg_switch_wal()`, `CHECKPOINT`} {
			r.run(t, sql)
		}
		return r.holds(`wal_status = 'lost'`)(ctx)
	})
	words := []string{"lost", "-snapshot.mode when_needed", "max_slot_wal_keep_size"}
	p.MustEnd(t, exitHuman, words...)
	r.launch(t).MustEnd(t, exitHuman, words...)
}

// TestStopSucceedsWhereNothingIsUnacked sends SIGTERM to relays that hold nothing, in several kinds of trouble.
func TestStopSucceedsWhereNothingIsUnacked(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		up   func(t *testing.T) *proctest.Relay
	}{
		{"before the stream is up", func(t *testing.T) *proctest.Relay { return newRig(t, setup{}).launch(t).Listening(t) }},
		{"waiting for the slot", func(t *testing.T) *proctest.Relay {
			r := newRig(t, setup{})
			r.stream(t)
			p := r.launch(t)
			p.Await(t, 0, waitingMessage)
			return p
		}},
		{"PostgreSQL is away", func(t *testing.T) *proctest.Relay {
			p := newRig(t, setup{}).launch(t, "-database.url", "postgres://postgres@"+nobody(t)+"/x?sslmode=disable")
			p.Await(t, 0, "cannot connect to PostgreSQL, retrying")
			return p
		}},
		{"Kafka is away", func(t *testing.T) *proctest.Relay {
			p := newRig(t, setup{dead: true}).stream(t)
			p.Await(t, 0, "cannot send to Kafka, retrying")
			return p
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			p := test.up(t)
			p.Send(t, syscall.SIGTERM)
			p.MustEnd(t, 0)
		})
	}
}
