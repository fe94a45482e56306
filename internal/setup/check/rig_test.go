package check_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// rig is a database that is ready for a relay but for the slot, and a cluster with
// one topic.
type rig struct {
	db     *pgtest.DB
	role   string
	config check.Config
	router router.Options
}

// newRig makes a role that may do no more than the README's. The role goes with the
// server.
func newRig(t *testing.T, server *pgserver.Server) *rig {
	t.Helper()
	if server == nil {
		server = pgtest.Shared(t)
	}
	unique := strings.ToLower(rand.Text()[:12])
	r := &rig{db: pgtest.CreateDB(t, server), role: "relay_" + unique, router: router.DefaultOptions()}
	r.db.Exec(t, schema.DDL)
	r.db.Exec(t, "CREATE ROLE "+r.role+" LOGIN REPLICATION")
	r.db.Exec(t, "CREATE PUBLICATION outbox_relay FOR TABLE public.outbox WITH (publish = 'insert')")
	tables, err := dbstate.ParseList("public.outbox")
	if err != nil {
		t.Fatal(err)
	}
	bootstrap, _ := kafkatest.NewFake(t, 2, []string{"outbox.event.Order"}, kfake.NumBrokers(1))
	r.config.Database = "test"
	r.config.Replication = start.Config{CreateSlot: true, Config: replication.Config{Slot: "slot_" + unique, Publication: "outbox_relay", Tables: dbstate.Filter{IncludeTables: tables}, ApplicationName: "outbox-relay@test"}}
	r.config.Kafka = kafka.Config{BootstrapServers: []string{bootstrap}, MaxRequestSize: 1 << 20}
	r.config.Replication.Connect = func() (*pgx.ConnConfig, error) {
		return pgx.ParseConfig(strings.Replace(r.db.DSN, "postgres@", r.role+"@", 1))
	}
	c := &r.config.Replication
	r.config.Mode, r.config.Polling = progress.Streams, &progress.Config{Name: c.Slot, Progress: progress.DefaultProgress, Position: progress.DefaultPosition, Tables: &c.Tables, Dial: c.Dial}
	return r
}

// run is one check.
func (r *rig) run(t *testing.T) check.Report {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var err, targetErr error
	r.config.Router, err = router.New(r.router)
	r.config.Targets, targetErr = r.router.Targets()
	if err = errors.Join(err, targetErr); err != nil {
		t.Fatal(err)
	}
	r.config.Replication.Routable = r.config.Routable // for compare
	r.config.RouterOptions = r.router
	return check.Run(ctx, r.config)
}

// find returns the findings of one check.
func find(report check.Report, name string) []check.Finding {
	var out []check.Finding
	for _, f := range report.Checks {
		if f.Check == name {
			out = append(out, f)
		}
	}
	return out
}

// worst returns the gravest finding of one check.
func worst(t *testing.T, report check.Report, name string) check.Finding {
	t.Helper()
	rank := map[check.Level]int{check.OK: 1, check.Warning: 2, check.Error: 3}
	var w check.Finding
	for _, f := range find(report, name) {
		if rank[f.Level] > rank[w.Level] {
			w = f
		}
	}
	if w.Level == "" {
		t.Fatalf("no finding of %s in\n%s", name, text(t, report))
	}
	return w
}

func text(t *testing.T, report check.Report) string {
	t.Helper()
	var b strings.Builder
	if err := report.Text(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// state is everything that a check might change by mistake.
func (r *rig) state(t *testing.T) string {
	t.Helper()
	conn := r.db.Connect(t)
	var state string
	err := conn.QueryRow(t.Context(), `SELECT concat_ws(' ', (SELECT jsonb_agg(jsonb_build_array(slot_name, confirmed_flush_lsn, catalog_xmin) ORDER BY slot_name) FROM pg_replication_slots WHERE database = current_database()),
		(SELECT jsonb_agg(to_jsonb(p)) FROM pg_publication p), (SELECT count(*) FROM outbox))`).Scan(&state)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(state)
}
