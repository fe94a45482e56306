package healthy_test

import (
	"regexp"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// risk is a warning that is true of a deployment.
type risk struct {
	message *regexp.Regexp
	reason  string
}

var (
	oneReplica = risk{
		message: regexp.MustCompile(`^(for a new topic: )?it has one replica: records are lost if that broker's disk fails$`),
		reason:  "the test's Kafka has one broker",
	}
	onlyInSlot = risk{
		message: regexp.MustCompile(`^delivery would not survive a failover.*-slot\.failover`),
		reason:  "the events exist only in the WAL, and the server has no failover slot",
	}
)

func TestHealthyDeploymentsAreQuiet(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name    string
		history func(*testing.T) *rig // leaves a relay running
		deliver func(*rig)
		risks   []risk
	}{
		{"the README's", readmeDeployment, (*rig).deliverSome, []risk{oneReplica}},
		{"polled and emptied by the pruner", emptiedPolledOutbox, (*rig).deliverSome, []risk{oneReplica}},
		{"busy and migrated", busyMigratedOutbox, (*rig).deliverSome, []risk{oneReplica}},
		{"deleting writer", deletingWriter, (*rig).deliverSome, []risk{oneReplica, onlyInSlot}},
		{"messages", onlyMessages, (*rig).deliverMessage, []risk{oneReplica, onlyInSlot}},
		{"tenants", tenantsJoinedAndLeft, (*rig).deliverForTenants, []risk{oneReplica}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			// The lock is held from the end of this function until the deployment's cleanups have run.
			t.Cleanup(topicDeletion.Unlock)
			defer topicDeletion.Lock()
			r := test.history(t)
			r.requireCheck(test.risks)
			r.stop()
			r.requireCheck(test.risks)
			r.start()
			test.deliver(r)
			r.stop()
			r.requireQuietLog()
		})
	}
}

// threeEvents draws positions, which stay without a visible row if its transaction does not commit.
func (r *rig) threeEvents() string {
	return r.InsertSQL() + ";" + r.InsertSQL() + ";" + r.InsertSQL()
}

func readmeDeployment(t *testing.T) *rig {
	r := setUp(t, deployment.Config{Options: []string{
		"topic.creation.enable=true",
		"topic.creation.default.partitions=3",
		"table.fields.additional.placement=type:header:eventType",
		"table.field.event.headers=headers",
	}})
	r.start()
	r.deliverSome()
	r.pruneTo(1)
	r.Exec("BEGIN;" + r.threeEvents() + "; ROLLBACK")
	r.AgeSlot()
	return r
}

func emptiedPolledOutbox(t *testing.T) *rig {
	r := setUp(t, deployment.Config{Options: []string{"mode=polling"}})
	r.start()
	r.deliverSome()
	r.pruneTo(0)
	return r
}

// busyMigratedOutbox is Debezium's table, which a job had cleaned up before it got a position column.
func busyMigratedOutbox(t *testing.T) *rig {
	r := &rig{Deployment: deployment.New(t, wellConfigured(deployment.Config{})).RecordSlot(), t: t}
	r.start("-slot.create")
	r.deliverSome()
	r.stop()
	r.Exec(`DELETE FROM outbox WHERE id IN (SELECT event FROM audit.ledger ORDER BY written LIMIT 20)`)
	r.awaitDeletions()
	if output := r.SetUp("-slot.recover"); regexp.MustCompile(`slot\.recover=false`).MatchString(output) {
		t.Errorf("false alarm from -setup:\n%s", output)
	}
	r.start()
	r.deliverSome()
	r.AgeSlot()
	// A busy outbox always has uncommitted rows at its end.
	if _, err := r.Connect().Exec(r.Context(), "BEGIN;"+r.threeEvents()); err != nil {
		t.Fatal(err)
	}
	return r
}

func deletingWriter(t *testing.T) *rig {
	r := setUp(t, deployment.Config{DeleteRows: true, Options: []string{"slot.recover=false"}})
	r.start()
	r.deliverSome()
	r.awaitDeletions()
	r.AgeSlot()
	return r
}

func onlyMessages(t *testing.T) *rig {
	r := &rig{Deployment: deployment.ForMessages(t, wellConfigured(deployment.Config{})), t: t}
	if output := r.SetUp(); regexp.MustCompile(`\brows?\b|pruner|warning`).MatchString(output) {
		t.Errorf("-setup mentions what a writer of messages does not have:\n%s", output)
	}
	r.start()
	r.deliverMessage()
	r.AgeSlot()
	return r
}

func (r *rig) deliverMessage() {
	r.t.Helper()
	r.Exec(r.NextEventSQL(deployment.AsMessage))
	r.AwaitDelivery()
}

func tenantsJoinedAndLeft(t *testing.T) *rig {
	r := setUp(t, deployment.Config{Schemas: []string{"leaving", "public"}})
	r.start()
	r.deliverSome()
	r.AgeSlot()

	r.Exec(`CREATE SCHEMA joining; CREATE TABLE joining.outbox (LIKE outbox INCLUDING ALL);
		CREATE TRIGGER ledger AFTER INSERT ON joining.outbox FOR EACH ROW EXECUTE FUNCTION audit.append()`)
	r.selectEvents(`table.include.list=(leaving|public|joining).outbox`)
	r.SetUp()
	r.stop()
	r.start()
	r.deliverForTenants()
	r.requireQuietLog()

	r.Exec(`DROP SCHEMA leaving CASCADE`)
	r.deliverForTenants()
	r.AgeSlot()
	return r
}

func (r *rig) deliverForTenants() {
	r.t.Helper()
	r.Exec(r.InsertSQL())
	r.Exec(`INSERT INTO joining.outbox (aggregatetype, aggregateid, type, payload)
		VALUES ($1, gen_random_uuid(), 'Changed', '{"version": 1}')`, r.AggregateType("leaving"))
	r.AwaitDelivery()
}
