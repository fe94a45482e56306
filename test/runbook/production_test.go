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
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// TestProductionGuide follows docs/production.md from an empty database to a bad row, a takeover and a lost slot.
func TestProductionGuide(t *testing.T) {
	t.Parallel()
	o := &operator{Deployment: deployment.New(t, deployment.Config{}), t: t}
	o.Exec(`DROP PUBLICATION outbox_relay; DROP TABLE outbox; DROP OWNED BY outbox_relay; DROP ROLE outbox_relay; CREATE ROLE shop`)
	o.pending = localProductionGuide(o)
	o.writeFile("password", "secret")
	o.writeFile(sharedConfig, o.take().text)

	o.next() // -setup, the WAL limit and -check
	o.Exec(`CREATE TRIGGER ledger AFTER INSERT ON outbox FOR EACH ROW EXECUTE FUNCTION audit.append()`)
	o.StartWriting()
	o.next() // the leader
	o.relay.AwaitReady(t)
	standby := &proctest.Relay{Proc: o.startProgram(o.take())}
	standby.Listening(t).Await(t, 0, "waiting for the replication slot")
	o.startProgram(o.take())
	o.Await(`SELECT EXISTS (SELECT FROM outbox_pruner)`)
	o.take() // Prometheus' configuration
	o.AwaitDelivery()
	o.requireOutput("OK: all")
	if len(o.pending) > 0 {
		t.Errorf("this block was not executed:\n%s", o.pending[0].text)
	}

	// The ledger's trigger is bypassed, because this event is not expected in a topic.
	o.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
		INSERT INTO outbox (aggregatetype, aggregateid, type) VALUES ('not a topic', '1', 'Bad'); COMMIT`)
	o.AwaitDelivery()
	requireWords(t, o.MustShell(relayCommand+` -verify "type = 'Bad'"`), "dead-lettered", "INVALID_TOPIC_EXCEPTION")

	o.relay.Stop(t)
	standby.AwaitReady(t)
	o.AwaitDelivery()
	o.DropSlot()
	standby.Await(t, 0, "slot recovery complete")
	if report := o.RequireDelivered(); len(report.Repeated) > 0 {
		t.Errorf("duplicates despite transactional.id: %v", report.Repeated)
	}
}

// localProductionGuide returns the guide's blocks with the test's addresses, for one broker without authentication.
func localProductionGuide(o *operator) (blocks []block) {
	ports, err := freeport.Pick(3)
	o.must(err)
	local := strings.NewReplacer(
		"db.internal:5432/shop?sslmode=verify-full", fmt.Sprintf("127.0.0.1:%d/postgres?sslmode=disable", o.Server.Port()),
		"/etc/outbox-relay/database-password", "password",
		"kafka-1:9093,kafka-2:9093,kafka-3:9093", kafkatest.Shared(o.t).Bootstrap(),
		"SASL_SSL", "PLAINTEXT",
		"\nsasl.", "\n#sasl.",
		"replication.factor=3", "replication.factor=1",
		"shop-outbox", kafkatest.UniquePrefix(o.t),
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
