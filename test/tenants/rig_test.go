package tenants_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	streaming = "replication"
	polling   = "polling"

	tablesOption = "-table.include.list"
	tables       = "public.outbox,t[0-9]+.outbox"
)

// rig is a deployment whose tenants all write to the topic of public.outbox, each with its own key.
type rig struct {
	*deployment.Deployment
	t     *testing.T
	mode  string
	relay *proctest.Relay
}

func inBothModes(t *testing.T, test func(*testing.T, string)) {
	t.Parallel()
	for _, mode := range []string{streaming, polling} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

// start returns a rig whose relay has delivered and stored an event of public and of each tenant.
func start(t *testing.T, mode string, tenants []string, options ...string) *rig {
	t.Helper()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: append(options, "mode="+mode)})
	r := &rig{Deployment: d, t: t, mode: mode}
	r.Exec(`CREATE SEQUENCE audit.version`)
	if len(tenants) > 0 {
		r.create(tenants...)
		r.setUp()
	}
	r.restart()
	r.awaitMode()
	r.write(append([]string{"public"}, tenants...)...)
	r.AwaitDelivery()
	r.Await(`SELECT bool_and(done = 1) FROM outbox_relay`)
	return r
}

func (r *rig) restart() {
	r.t.Helper()
	r.relay = r.Relay(tablesOption, tables).Listening(r.t)
}

func (r *rig) setUp() {
	r.t.Helper()
	r.SetUp(tablesOption, "'"+tables+"'")
}

// awaitMode waits until a relay has taken every table in the requested mode.
func (r *rig) awaitMode() {
	r.t.Helper()
	r.Await(`SELECT bool_and(mode = $1 AND owner IS NOT NULL AND NOT fresh) FROM outbox_relay JOIN pg_class c ON c.oid = outbox`, r.mode)
}

func (r *rig) create(tenants ...string) {
	r.t.Helper()
	var sql strings.Builder
	for _, tenant := range tenants {
		fmt.Fprintf(&sql, `CREATE SCHEMA %[1]s; CREATE TABLE %[1]s.outbox (LIKE public.outbox INCLUDING ALL);
			CREATE TRIGGER ledger AFTER INSERT ON %[1]s.outbox FOR EACH ROW EXECUTE FUNCTION audit.append();`, tenant)
	}
	r.Exec(sql.String())
}

// eventSQL inserts a tenant's next event. The lock orders the events of its key.
func (r *rig) eventSQL(tenant string) string {
	return fmt.Sprintf(`INSERT INTO %[1]s.outbox (aggregatetype, aggregateid, type, payload)
		SELECT '%[2]s', '%[1]s', 'Changed', jsonb_build_object('version', nextval('audit.version'))
		FROM pg_advisory_xact_lock(hashtext('%[1]s'))`, tenant, r.AggregateType("public"))
}

func (r *rig) write(tenants ...string) {
	r.t.Helper()
	var statements []string
	for _, tenant := range tenants {
		statements = append(statements, r.eventSQL(tenant))
	}
	r.Exec(strings.Join(statements, "; "))
}

// requireFlowing writes an event of public, and waits for it.
func (r *rig) requireFlowing() {
	r.t.Helper()
	id := deployment.Query[string](r.Deployment, r.eventSQL("public")+` RETURNING id::text`)
	r.must(r.Consumer.WaitFor(r.Context(), []judge.Committed{{ID: id}}))
}

// lock runs statements, and holds their locks until commit is called.
func (r *rig) lock(statements string) (commit func()) {
	r.t.Helper()
	conn := r.Connect()
	exec := func(sql string) {
		_, err := conn.Exec(r.Context(), sql)
		r.must(err)
	}
	exec("BEGIN; " + statements)
	return func() { exec("COMMIT") }
}

// judge waits for every committed event, and compares the topic with the ledger.
func (r *rig) judge() judge.Report {
	r.t.Helper()
	r.AwaitDelivery()
	r.awaitMode()
	r.relay.AwaitReady(r.t)
	r.requireFlowing()
	r.must(r.Consumer.ReadAll(r.Context()))
	return judge.Judge(r.Committed(), r.Consumer.Records())
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}
