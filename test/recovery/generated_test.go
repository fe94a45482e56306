package recovery_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/compat/records"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

const (
	addTenantSQL        = `ALTER TABLE outbox ADD tenant text GENERATED ALWAYS AS (aggregateid || '') STORED;`
	publishGeneratedSQL = `ALTER PUBLICATION outbox_relay SET (publish_generated_columns = stored)`

	tenantAsHeader = "-table.fields.additional.placement=tenant:header"
	tenantAsKey    = "-table.field.event.key=tenant"
	ignoreMissing  = "-table.field.additional.missing=ignore"
)

func TestPolledRowsHaveTheGeneratedColumnsOfTheStream(t *testing.T) {
	t.Parallel()
	const listColumnsSQL = `ALTER PUBLICATION outbox_relay SET TABLE outbox (id, aggregatetype, aggregateid, type, payload, position, tenant)`
	dropSlot := (*deployment.Deployment).DropSlot
	unpublish := func(d *deployment.Deployment) {
		d.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
		d.DropSlot()
	}
	for name, test := range map[string]struct {
		sql    string
		option string
		damage func(*deployment.Deployment)
		sent   bool
	}{
		"published key":     {sql: addTenantSQL + publishGeneratedSQL, option: tenantAsKey, damage: dropSlot, sent: true},
		"in a column list":  {sql: addTenantSQL + listColumnsSQL, option: ignoreMissing, damage: dropSlot, sent: true},
		"table unpublished": {sql: addTenantSQL + publishGeneratedSQL, option: ignoreMissing, damage: unpublish, sent: true},
		"not published":     {sql: addTenantSQL, option: ignoreMissing, damage: dropSlot},
		"virtual":           {sql: strings.Replace(addTenantSQL, "STORED", "VIRTUAL", 1) + publishGeneratedSQL, option: ignoreMissing, damage: dropSlot},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Server: pgserver.Config{Major: 18}})
			d.Exec(test.sql)
			out, _ := d.Shell("outbox-relay -config outbox.conf -check " + tenantAsHeader + " " + test.option)
			if strings.Contains(out, `"tenant"`) || strings.Contains(out, "these options appear to fit") {
				t.Errorf("-check objects to the column:\n%s", out)
			}
			relay := d.Relay(tenantAsHeader, test.option).Streaming(t)
			d.Await(`SELECT mode = 'replication' AND owner IS NOT NULL AND NOT fresh FROM outbox_relay`)
			d.Exec(d.InsertSQL())
			d.AwaitDelivery()
			relay.Stop(t)

			test.damage(d)
			d.Exec(d.InsertSQL())
			d.Relay(tenantAsHeader, test.option)
			d.AwaitDelivery()
			requireTenantHeaders(t, d, test.sent)
		})
	}
}

func TestPollingModeOmitsGeneratedColumnsDespiteAPublication(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Server: pgserver.Config{Major: 18}})
	d.Exec(addTenantSQL + publishGeneratedSQL)
	d.Relay("-mode=polling", tenantAsHeader, ignoreMissing).Streaming(t)
	d.Exec(d.InsertSQL())
	d.AwaitDelivery()
	requireTenantHeaders(t, d, false)
}

func requireTenantHeaders(t *testing.T, d *deployment.Deployment, want bool) {
	t.Helper()
	found, err := records.Read(d.Context(), d.Brokers(), func(topic string) bool { return topic == d.Topic("public") }, records.Window{})
	if err != nil || len(found) == 0 {
		t.Fatalf("read %d records: %v", len(found), err)
	}
	for i, record := range found {
		if got := slices.ContainsFunc(record.Headers, func(h records.Header) bool { return h.Key == "tenant" }); got != want {
			t.Errorf("record %d has the header: %t, want %t", i, got, want)
		}
	}
}

func TestRefusalSaysThatAColumnIsGenerated(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"mode=" + mode}})
			d.Exec(addTenantSQL)
			relay := d.Relay().Streaming(t)
			d.Await(`SELECT mode = $1 AND owner IS NOT NULL AND NOT fresh FROM outbox_relay`, mode)
			relay.Stop(t)
			d.Exec(d.InsertSQL())
			for _, option := range []string{tenantAsKey, tenantAsHeader} {
				for _, command := range []string{"-check", `-setup -setup.url "$ADMIN_URL"`, "-verify true", "-resend true -resend.confirm", "-web.listen-address=127.0.0.1:0"} {
					out, code := d.Shell("outbox-relay -config outbox.conf " + option + " " + command)
					callsItAbsent := strings.Contains(out, "has no column") || strings.Contains(out, "lacks column")
					if code == 0 || !strings.Contains(out, "is a generated column") || callsItAbsent {
						t.Errorf("%s %s exited with code %d:\n%s", option, command, code, out)
					}
				}
			}
		})
	}
}
