package embedding_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The consumer starts after the first events, fails at one of them for a while, and then receives all of them again.
func TestGuideConsumerAppliesEachEventOnce(t *testing.T) {
	const (
		topic = "outbox.event.order"
		write = `INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ('order', '42', $1, jsonb_build_object('cents', $2::int))`
	)
	program, cluster := buildConsumer(t), kafkatest.Shared(t)
	kafkatest.Topic(t, cluster, topic, 1)
	d := deployment.Recommended(t, deployment.Config{Options: []string{"table.fields.additional.placement=type:header:eventType"}})
	d.Exec(schema.DDLInbox + `CREATE TABLE invoices (n serial, order_id text, cents bigint CONSTRAINT fault CHECK (cents <> 2))`)
	d.Relay().Streaming(t)
	for cents, eventType := range []string{"OrderPlaced", "OrderPaid", "OrderPaid", "OrderPaid"} {
		d.Exec(write, eventType, cents)
	}
	kafkatest.Read(t, []string{cluster.Bootstrap()}, kafkatest.Count(4), topic)

	consumer := proctest.StartProgram(t, procs.Config{Path: program, Env: []string{"DATABASE_URL=" + d.AdminURL(), "BROKERS=" + cluster.Bootstrap()}})
	_, err := consumer.WaitLog(d.Context(), 0, procs.Regexp(regexp.MustCompile(`violates check constraint`)))
	must(t, err)
	d.Exec(`ALTER TABLE invoices DROP CONSTRAINT fault`)
	d.MustShell("outbox-relay -config outbox.conf -resend true -resend.confirm")
	d.Exec(write, "OrderPaid", 4)
	d.Await(`SELECT EXISTS (SELECT FROM invoices WHERE cents = 4)`)
	if got := deployment.Query[string](d, `SELECT string_agg(order_id || ':' || cents, ' ' ORDER BY n) FROM invoices`); got != "42:1 42:2 42:3 42:4" {
		t.Errorf("the invoices are %s", got)
	}

	if code, err := consumer.Stop(d.Context()); code != 0 || err != nil {
		t.Fatalf("exit code %d, %v:\n%s", code, err, consumer.Tail(10))
	}
	offsets, err := kadm.NewClient(kafkatest.NewClient(t, cluster)).FetchOffsets(d.Context(), "billing")
	must(t, err)
	if committed, _ := offsets.Lookup(topic, 0); committed.At < 8 { // the shutdown can come before the ninth record is marked
		t.Errorf("the committed offset is %d", committed.At)
	}
}

func buildConsumer(t *testing.T) (path string) {
	t.Helper()
	build := exec.CommandContext(wait.Context(t, 10*time.Minute), "go", "build", "-mod=mod", "-o", "billing", ".")
	build.Dir = newModule(t, "main.go", guideCode(t, "program: billing"))
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return filepath.Join(build.Dir, "billing")
}
