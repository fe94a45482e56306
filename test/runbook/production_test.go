package runbook_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const ledgerTrigger = `CREATE TRIGGER ledger AFTER INSERT ON outbox FOR EACH ROW EXECUTE FUNCTION audit.append()`

// production is a deployment that was set up from docs/production.md, with an application that writes.
type production struct {
	*operator
	standby *proctest.Relay
	pruner  *procs.Proc
}

// newProduction executes the whole guide, beginning with an empty database.
func newProduction(t *testing.T) *production {
	t.Helper()
	o := &production{operator: &operator{Deployment: deployment.New(t, deployment.Config{}), t: t}}
	o.Exec(`DROP PUBLICATION outbox_relay; DROP TABLE outbox; DROP OWNED BY outbox_relay; DROP ROLE outbox_relay; CREATE ROLE shop`)
	o.pending = localProductionGuide(o.operator, kafkatest.Shared(t).Bootstrap())
	o.writeFile("password", "secret")
	o.writeFile(sharedConfig, o.take().text)

	o.next() // -setup, the WAL limit and -check
	o.next() // the administrator's grants
	o.next() // the owner
	o.Exec(ledgerTrigger)
	o.StartWriting()
	o.startPrograms()
	o.take() // Prometheus' configuration
	o.AwaitDelivery()
	o.requireOutput("OK: all")
	o.requireAllExecuted()
	return o
}

// startPrograms executes the blocks that start the leader, the standby and the pruner.
func (o *production) startPrograms() {
	o.next()
	o.relay.AwaitReady(o.t)
	o.relay.AwaitSlot(o.t) // while it still polls, either relay could win the slot
	o.standby = &proctest.Relay{Proc: o.startProgram(o.take())}
	o.standby.Listening(o.t).Await(o.t, 0, "waiting for the replication slot")
	o.pruner = o.startProgram(o.take())
	o.Await(`SELECT EXISTS (SELECT FROM outbox_pruner)`)
}

func (o *production) requireAllExecuted() {
	o.t.Helper()
	if len(o.pending) > 0 {
		o.t.Errorf("this block was not executed:\n%s", o.pending[0].text)
	}
}

// TestProductionGuide continues after the guide with a migration, a bad row, a takeover and a lost slot.
func TestProductionGuide(t *testing.T) {
	t.Parallel()
	o := newProduction(t)
	o.Exec(`BEGIN; SET LOCAL ROLE shop; ALTER TABLE outbox ADD COLUMN note text; COMMIT`)

	// The ledger's trigger is bypassed, because this event is not expected in a topic.
	o.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
		INSERT INTO outbox (aggregatetype, aggregateid, type) VALUES ('not a topic', '1', 'Bad'); COMMIT`)
	o.AwaitDelivery()
	requireWords(t, o.MustShell(relayCommand+` -verify "type = 'Bad'"`), "dead-lettered", "INVALID_TOPIC_EXCEPTION")

	o.relay.Stop(t)
	o.standby.AwaitReady(t)
	if err := o.Judge().ExactlyOnce(); err != nil {
		t.Fatalf("a migration, a dead letter and a clean shutdown must cause no duplicates: %v", err)
	}

	o.StartWriting()
	o.AwaitDelivery()
	o.DropSlot() // the recovery may repeat the events after the last checkpoint
	o.standby.Await(t, 0, "slot recovery complete")
	o.RequireDelivered()
}

// localProductionGuide returns the guide's blocks with the test's addresses, for one broker without authentication.
func localProductionGuide(o *operator, brokers string) (blocks []block) {
	ports, err := freeport.Pick(3)
	o.must(err)
	local := strings.NewReplacer(
		"db.internal:5432/shop?sslmode=verify-full", fmt.Sprintf("127.0.0.1:%d/postgres?sslmode=disable", o.Server.Port()),
		"/etc/outbox-relay/database-password", "password",
		"kafka-1:9093,kafka-2:9093,kafka-3:9093", brokers,
		"SASL_SSL", "PLAINTEXT",
		"\nsasl.", "\n#sasl.",
		"shop-outbox", o.AggregateType("shop-outbox"), // a unique name
		":9290", fmt.Sprint(":", ports[0]),
		":9291", fmt.Sprint(":", ports[1]),
		":9292", fmt.Sprint(":", ports[2]),
	)
	for _, s := range readPage(o.t, "../../docs/production.md") {
		for _, b := range s.blocks {
			b.text = local.Replace(b.text)
			blocks = append(blocks, b)
		}
	}
	if strings.Contains(blocks[0].text, "db.internal") || strings.Contains(blocks[0].text, "kafka-1") {
		o.t.Fatalf("the guide's addresses have changed:\n%s", blocks[0].text)
	}
	return blocks
}

func (o *operator) writeFile(name, text string) {
	o.t.Helper()
	o.must(os.WriteFile(filepath.Join(o.Dir, name), []byte(text), 0o600))
}
