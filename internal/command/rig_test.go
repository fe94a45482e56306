package command_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/internal/command"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/settings"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	eventTopic = "outbox.event.order"
	deadTopic  = "dead"

	// Payload sizes. A large event becomes a dead letter under lowLimit.
	small    = 1
	large    = 30_000
	lowLimit = " -max.request.size=20000"

	redrive = "-resend=dead-letters -resend.confirm"
)

// rig runs commands in this process, against a polled outbox and an in-process broker.
type rig struct {
	t       *testing.T
	db      *pgtest.DB
	conn    *pgx.Conn
	cluster *kfake.Cluster
	pending int // rows that the relay has yet to send
	// onPreview is called once, when a resend has chosen its rows and has not sent any.
	onPreview func()
	// onOvertaken is called each time that a redrive has resent the newer events of overtaken keys.
	onOvertaken func()
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{t: t, db: pgtest.NewDB(t)}
	r.conn = r.db.Connect(t)
	_, r.cluster = kafkatest.NewFake(t, 1, []string{eventTopic, "copy." + eventTopic, deadTopic})
	r.exec(`CREATE TABLE outbox (id text PRIMARY KEY, aggregatetype text DEFAULT 'order', aggregateid text, type text, payload text, position bigserial)`)
	setup := ddl.Setup{Name: r.db.Name, Progress: progress.DefaultProgress, Position: progress.DefaultPosition, Tables: []string{"public.outbox"}}
	statements, err := setup.SQL()
	if err != nil {
		t.Fatal(err)
	}
	for _, sql := range statements {
		r.exec(sql)
	}
	return r
}

func (r *rig) exec(sql string, args ...any) {
	r.t.Helper()
	if _, err := r.conn.Exec(r.t.Context(), sql, args...); err != nil {
		r.t.Fatal(err)
	}
}

// insert commits an event whose key is the first letter of its id.
func (r *rig) insert(id string, size int) {
	r.t.Helper()
	r.exec(`INSERT INTO outbox (id, aggregateid, payload) VALUES ($1, left($1, 1), repeat('x', $2))`, id, size)
	r.pending++
}

// relay runs a relay until each new row is delivered or a dead letter.
func (r *rig) relay() {
	r.t.Helper()
	r.run(lowLimit, daemon.OK)
	r.pending = 0
}

func (r *rig) serve(ctx context.Context, _ daemon.Process, s *settings.Settings) error {
	producer, relay, err := s.Build(prometheus.NewRegistry(), zerolog.Nop(), nil)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		defer stop()
		ended <- relay.Run(ctx)
	}()
	err = wait.Poll(ctx, 5*time.Millisecond, func(context.Context) error {
		if status := relay.Status(); int(status.Acked()) < r.pending {
			return errors.New("some events are not acknowledged")
		}
		return nil
	})
	stop()
	return errors.Join(err, <-ended, producer.Close())
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// run requires an exit code, and phrases in the command's output or error. It returns those and the log.
func (r *rig) run(args string, wantCode int, phrases ...string) string {
	r.t.Helper()
	ctx := pgtest.Bounded(r.t)
	var out, log strings.Builder
	stdout := writerFunc(func(p []byte) (int, error) {
		if hook := r.onPreview; hook != nil && bytes.Contains(p, []byte("Events to resend")) {
			r.onPreview = nil
			hook()
		}
		if r.onOvertaken != nil && bytes.Contains(p, []byte("overtook the resent ones")) {
			r.onOvertaken()
		}
		return out.Write(p)
	})
	common := []string{
		"-database.url=" + r.db.DSN, "-bootstrap.servers=" + r.cluster.ListenAddrs()[0], "-slot.name=" + r.db.Name, "-mode=polling",
		"-table.include.list=public.outbox", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + deadTopic,
	}
	err := command.Run(ctx, daemon.Process{Args: append(common, strings.Fields(args)...), Stdout: stdout, Stderr: zerolog.SyncWriter(&log)}, "test", r.serve)
	fmt.Fprintln(&out, "error:", err)
	if code := daemon.Code(err); code != wantCode {
		r.t.Fatalf("%s: exit code %d, want %d:\n%s", args, code, wantCode, &out)
	}
	for _, phrase := range phrases {
		if !strings.Contains(out.String(), phrase) {
			r.t.Fatalf("%s: the output lacks %q:\n%s", args, phrase, &out)
		}
	}
	return out.String() + log.String()
}

// requireOpen checks the ids of the rows that the progress row lists as dead letters.
func (r *rig) requireOpen(want ...string) {
	r.t.Helper()
	const sql = `SELECT array_agg(id ORDER BY id) FROM outbox, outbox_relay WHERE position <@ (state ->> 'dead')::int8multirange`
	var got []string
	if err := r.conn.QueryRow(r.t.Context(), sql).Scan(&got); err != nil || !slices.Equal(got, want) {
		r.t.Fatalf("the open dead letters are %v, want %v; error: %v", got, want, err)
	}
}

// requireRecords checks the ids of all records in the events' topic.
func (r *rig) requireRecords(want ...string) {
	r.t.Helper()
	var got []string
	count := int(r.cluster.PartitionInfo(eventTopic, 0).HighWatermark)
	for _, record := range kafkatest.Read(r.t, r.cluster.ListenAddrs(), kafkatest.Count(count), eventTopic) {
		got = append(got, kafkatest.Header(record, "id"))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("the topic has %v, want %v", got, want)
	}
}
