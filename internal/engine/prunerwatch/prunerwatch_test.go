package prunerwatch_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/internal/engine/prunerwatch"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }

func TestExportsTheLastPassOverItsOwnOutboxes(t *testing.T) {
	db := pgtest.NewDB(t)
	role := db.Name + "_relay"
	db.Exec(t, "CREATE ROLE "+role+" LOGIN")
	config, err := pgx.ParseConfig(db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	config.User = role
	outboxes, err := dbstate.ParseList(`tenant_.*\.outbox`)
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	watcher := prunerwatch.New(prunerwatch.Config{
		Dial:     func(ctx context.Context) (*pgx.Conn, error) { return pgx.ConnectConfig(ctx, config) },
		State:    install.DefaultState,
		Outboxes: dbstate.Filter{IncludeTables: outboxes},
		Interval: 20 * time.Millisecond,
	}, registry)
	done := make(chan struct{})
	go func() {
		defer close(done)
		watcher.Run(t.Context())
	}()
	t.Cleanup(func() { <-done })

	for _, step := range []struct {
		sql  string
		want string
	}{
		{install.CreateStateSQL(install.DefaultState) + "; GRANT SELECT ON outbox_pruner TO " + role, ""},
		{`INSERT INTO outbox_pruner VALUES ('tenant_a.outbox', '{}', to_timestamp(100)), ('tenant_b.outbox', '{}', to_timestamp(200)),
			('billing.outbox', '{}', to_timestamp(300))`, "200"},
		{"REVOKE SELECT ON outbox_pruner FROM " + role, ""},
		{"GRANT SELECT ON outbox_pruner TO " + role, "200"},
		{"DROP TABLE outbox_pruner", ""},
	} {
		db.Exec(t, step.sql)
		wait.Until(t, time.Minute, "the metric after "+step.sql, func(context.Context) error {
			families, err := registry.Gather()
			got := ""
			for _, family := range families {
				got = fmt.Sprint(family.GetMetric()[0].GetGauge().GetValue())
			}
			if err == nil && got != step.want {
				err = fmt.Errorf("got %q, want %q", got, step.want)
			}
			return err
		})
	}
}
