package prune_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const tenants = `tenant_.*\.outbox`

// matching selects the tables by a pattern instead of by name.
func matching(t testing.TB, pattern string) func(*prune.Config) {
	list, err := dbstate.ParseList(pattern)
	if err != nil {
		t.Fatal(err)
	}
	return func(c *prune.Config) {
		c.Tables, c.Matching = nil, prune.Matching{Patterns: []prune.Pattern{{List: list}}, Payload: "payload"}
	}
}

// addTenants creates tenants with one row each, and runs setUp for each, with %1$s for its table and %2$L for the relay.
func (r *rig) addTenants(first, last int, setUp string) {
	r.t.Helper()
	r.exec(fmt.Sprintf(`DO $$ BEGIN FOR i IN %d..%d LOOP
		EXECUTE format('CREATE SCHEMA tenant_%%1$s; CREATE TABLE tenant_%%1$s.outbox (payload int, position bigserial); '
			'INSERT INTO tenant_%%1$s.outbox VALUES (1)', i);
		EXECUTE format($setup$%s$setup$, 'tenant_' || i || '.outbox', '%s');
		COMMIT;
	END LOOP; END $$`, first, last, setUp, r.slot))
}

const (
	pollTenant    = `INSERT INTO outbox_relay (name, outbox, mode, done, start_position) VALUES (%2$L, %1$L, 'polling', 1, 0)`
	publishTenant = `ALTER PUBLICATION pub ADD TABLE %1$s`
)

func TestTenantsComeAndGo(t *testing.T) {
	t.Parallel()
	r := newRig(t, tableDDL+"; "+progressDDL)
	r.addTenants(1, 1, `SELECT`) // not set up
	r.addTenants(2, 2, pollTenant)
	r.exec(`CREATE SCHEMA tenant_x; CREATE TABLE tenant_x.outbox AS SELECT 'no event' AS note`)
	registry := prometheus.NewRegistry()
	pruner := prune.New(r.config(matching(t, tenants), func(c *prune.Config) {
		c.Once, c.Interval, c.Metrics = false, 50*time.Millisecond, prune.NewMetrics(registry)
	}))
	ctx, stop := context.WithCancel(r.ctx())
	done := make(chan error, 1)
	go func() { done <- pruner.Run(ctx) }()

	r.until(`SELECT NOT EXISTS (SELECT FROM tenant_2.outbox)`)
	r.addTenants(3, 3, pollTenant)
	r.until(`SELECT NOT EXISTS (SELECT FROM tenant_3.outbox)`)
	if err := pruner.Ready(); err == nil || !strings.Contains(err.Error(), "tenant_1.outbox is not set up") {
		t.Errorf("readiness does not name the table that is not set up: %v", err)
	}
	if n := one[int](r, `SELECT (SELECT count(*) FROM tenant_1.outbox) + (SELECT count(*) FROM tenant_x.outbox)`); n != 2 {
		t.Errorf("%d of 2 undelivered rows are left", n)
	}

	r.exec(`DROP SCHEMA tenant_1 CASCADE`)
	r.exec(`DROP SCHEMA tenant_2 CASCADE`)
	wait.Until(t, time.Minute, "only the remaining tenant is reported", func(context.Context) error {
		if tables := pruner.Status().Tables; len(tables) != 1 || tables[0].Table != "tenant_3.outbox" {
			return fmt.Errorf("status lists %v", tables)
		}
		return pruner.Ready()
	})
	if families, err := registry.Gather(); err != nil || strings.Contains(fmt.Sprint(families), "tenant_2") {
		t.Errorf("the dropped tenant still has metrics, or: %v", err)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestMissingTableDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	r := started(t, pgtest.NewDB(t), tableDDL)
	r.insert(1)
	defer r.follow()()
	r.refused(r.pass(func(c *prune.Config) {
		c.Tables = []dbstate.Name{{Schema: "public", Table: "gone"}, {Schema: "public", Table: "OUTBOX"}}
	}), errclass.Configuration, "public.gone does not exist")
	r.want("")
}

func TestExcludedTablesAreNotPruned(t *testing.T) {
	t.Parallel()
	r := newRig(t, tableDDL+"; "+progressDDL)
	r.addTenants(1, 2, pollTenant)
	excluded, err := dbstate.ParseList("tenant_2")
	if err != nil {
		t.Fatal(err)
	}
	if err := r.pass(matching(t, tenants), func(c *prune.Config) { c.Matching.Limits.ExcludeSchemas = excluded }); err != nil {
		t.Fatal(err)
	}
	if got := one[[]int](r, `SELECT ARRAY[(SELECT count(*) FROM tenant_1.outbox), (SELECT count(*) FROM tenant_2.outbox)]`); !slices.Equal(got, []int{0, 1}) {
		t.Errorf("the tenants have %v rows, want 0 and 1", got)
	}
}

// The cost is the number of rows that PostgreSQL reads for a pass, which does not depend on the machine's load.
func TestCostIsLinearInTheTables(t *testing.T) {
	t.Parallel()
	const few, factor = 10, 10
	for name, setUp := range map[string]string{"progress": pollTenant, "slot": publishTenant} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The statistics would also count the rows that autovacuum reads.
			server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 15), Settings: map[string]string{"autovacuum": "off"}})
			r := rigOn(t, pgtest.CreateDB(t, server), tableDDL+"; "+progressDDL+"; CREATE UNIQUE INDEX ON outbox_relay (name, outbox)")
			r.streamSlots(t) // a reader that polls the slot reads the catalog each time
			r.createSlot(r.slot)
			r.addTenants(1, few, setUp)
			small := r.rowsRead(matching(t, tenants))
			r.addTenants(few+1, few*factor, setUp)
			large := r.rowsRead(matching(t, tenants))
			t.Logf("%d rows read for %d tables, %d for %d", small, few, large, few*factor)
			if large > small*factor {
				t.Errorf("%d times the tables cost %.1f times as much", factor, float64(large)/float64(small))
			}
		})
	}
}

// rowsRead counts the rows of all tables, including the catalog, that a pass in the steady state reads.
func (r *rig) rowsRead(change func(*prune.Config)) int {
	r.t.Helper()
	// A backend reports its statistics before it leaves pg_stat_activity.
	total := func() int {
		r.until(`SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'pruner')`)
		r.exec(`SELECT pg_stat_force_next_flush()`)
		return one[int](r, `SELECT tup_returned FROM pg_stat_database WHERE datname = current_database()`)
	}
	defer r.follow()()
	pass := func() {
		if err := r.pass(change); err != nil {
			r.t.Fatalf("pass: %v", err)
		}
	}
	pass()
	before := total()
	pass()
	return total() - before
}
