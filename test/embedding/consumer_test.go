package embedding_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

const (
	orderTopic = "outbox.event.order"
	// The order's id is also the number of its partition.
	writeEvents = `INSERT INTO outbox (aggregatetype, aggregateid, part, type, payload)
		SELECT 'order', $1::int, $1::int, $2, jsonb_build_object('cents', cents) FROM generate_series($3::int, $4::int) cents`
	// An invoice of 2 cents fails, and one of 1000 cents takes longer than the interval between two retries.
	createInvoices = `CREATE TABLE invoices (n serial, order_id text, cents bigint,
		CONSTRAINT fault CHECK (cents <> 2), CHECK (CASE cents WHEN 1000 THEN pg_sleep(2)::text = '' END))`
	// backlog is more than the 256 records that sarama buffers for a partition.
	backlog = 300
)

func TestGuideShowsTheConsumersHandler(t *testing.T) {
	const file = "examples/consumer/billing.go"
	if excerpt := guideCode(t, "excerpt: "+file); excerpt == "" || !strings.Contains(read(t, "../../"+file), excerpt) {
		t.Errorf("%s does not contain the guide's handler:%s", file, excerpt)
	}
}

// The consumer starts after the first events, fails at one of them, is restarted, and later receives all of them again.
func TestConsumerHoldsUpOnlyTheFailingPartitionAndAppliesEachEventOnce(t *testing.T) {
	const failing, healthy = 0, 1
	program, err := procs.Build(t.Context(), module+"/examples/consumer", t.TempDir())
	must(t, err)
	cluster := kafkatest.Shared(t)
	kafkatest.Topic(t, cluster, orderTopic, 2)
	d := deployment.Recommended(t, deployment.Config{Options: []string{"table.fields.additional.placement=type:header:eventType,part:partition"}})
	d.Exec(schema.DDLInbox + createInvoices)
	d.Relay().Streaming(t)
	d.Exec(writeEvents, failing, "OrderPlaced", 0, 0)
	d.Exec(writeEvents, failing, "OrderPaid", 1, backlog)
	kafkatest.Read(t, []string{cluster.Bootstrap()}, kafkatest.Count(1+backlog), orderTopic)

	config := procs.Config{Path: program, Env: []string{"DATABASE_URL=" + d.AdminURL(), "BROKERS=" + cluster.Bootstrap()}}
	consumer := startFailingConsumer(t, d, config)
	d.Exec(writeEvents, healthy, "OrderPaid", 1000, 1002)
	awaitInvoices(t, d, healthy, 1000, 1002)
	awaitInvoices(t, d, failing, 1, 1)

	stopConsumer(t, d, consumer)
	offsets, err := kadm.NewClient(kafkatest.NewClient(t, cluster)).FetchOffsets(d.Context(), "billing")
	must(t, err)
	if committed, _ := offsets.Lookup(orderTopic, failing); committed.At != 2 {
		t.Errorf("the committed offset is %d, but the failing event has offset 2", committed.At)
	}

	consumer = startFailingConsumer(t, d, config)
	d.Exec(`ALTER TABLE invoices DROP CONSTRAINT fault`)
	d.MustShell("outbox-relay -config outbox.conf -resend true -resend.confirm")
	d.Exec(writeEvents, failing, "OrderPaid", backlog+1, backlog+1)
	awaitInvoices(t, d, failing, 1, backlog+1)
	stopConsumer(t, d, consumer)
}

func startFailingConsumer(t *testing.T, d *deployment.Deployment, config procs.Config) *procs.Proc {
	t.Helper()
	consumer := proctest.StartProgram(t, config)
	_, err := consumer.WaitLog(d.Context(), 0, procs.Regexp(regexp.MustCompile(`violates check constraint`)))
	must(t, err)
	return consumer
}

func stopConsumer(t *testing.T, d *deployment.Deployment, consumer *procs.Proc) {
	t.Helper()
	if code, err := consumer.Stop(d.Context()); code != 0 || err != nil {
		t.Fatalf("exit code %d, %v:\n%s", code, err, consumer.Tail(10))
	}
}

// awaitInvoices waits for an order's last invoice, and then requires one for each amount from first to last, in order.
func awaitInvoices(t *testing.T, d *deployment.Deployment, order, first, last int) {
	t.Helper()
	d.Await(fmt.Sprintf(`SELECT EXISTS (SELECT FROM invoices WHERE cents = %d)`, last))
	var want []int
	for cents := first; cents <= last; cents++ {
		want = append(want, cents)
	}
	got := deployment.Query[[]int](d, `SELECT array_agg(cents ORDER BY n) FROM invoices WHERE order_id::int = $1`, order)
	if !slices.Equal(got, want) {
		t.Errorf("order %d has the invoices %v, want %d to %d", order, got, first, last)
	}
}
