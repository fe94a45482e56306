package runbook_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// journey is a new user whose administrator, dba, is no superuser. The application's role is shop.
type journey struct {
	*production
	brokers string
}

// TestNewUsersJourney follows the pages in order on one database, because each must work on what the earlier ones have left.
func TestNewUsersJourney(t *testing.T) {
	t.Parallel()
	j := newJourney(t)
	j.followReadme()
	j.followProductionPage()
	j.followGoGuide()
	j.repairDeadLetter()

	j.open("docs/auditing.md", "Finding an event")
	j.requireOutput("delivered", "OK: 1 event matches")
	j.open("docs/recipes.md", "Removing the relay")
	j.requireOutput("OK: all 4 events")
	j.standby.Stop(t)
	j.stopPrograms()
	j.Await(`SELECT NOT active FROM pg_replication_slots`)
	j.next()
	j.Await(`SELECT NOT EXISTS (SELECT FROM pg_replication_slots)`)
	j.next()
	j.Await(`SELECT to_regrole('outbox_relay') IS NULL`)
}

func newJourney(t *testing.T) *journey {
	cluster := kafkatest.New(t, kafkaserver.Config{}) // the pages fix the names of the topic and the consumer group
	o := &operator{Deployment: deployment.New(t, deployment.Config{Kafka: cluster}), t: t}
	j := &journey{production: &production{operator: o}, brokers: cluster.Bootstrap()}
	j.Exec(`DROP PUBLICATION outbox_relay; DROP TABLE outbox; DROP OWNED BY outbox_relay; DROP ROLE outbox_relay;
		CREATE ROLE dba LOGIN CREATEROLE; ALTER DATABASE postgres OWNER TO dba`)
	j.set("ADMIN_URL", j.url("dba"))
	j.variables += "export DATABASE_URL='" + j.url("shop") + "'\n"
	j.run(`psql "$ADMIN_URL" -c 'CREATE ROLE shop LOGIN; GRANT CREATE ON SCHEMA public TO shop'
		psql "$DATABASE_URL" -c 'CREATE TABLE orders (id text, state text)'`)
	j.buildWriter()
	return j
}

func (j *journey) url(role string) string {
	return fmt.Sprintf("postgres://%s@127.0.0.1:%d/postgres", role, j.Server.Port())
}

func (j *journey) run(script string) {
	j.t.Helper()
	j.MustShell(j.variables + script)
}

// open makes the blocks of a section the next ones.
func (j *journey) open(page, heading string) {
	j.t.Helper()
	sections := readPage(j.t, "../../"+page)
	at := slices.IndexFunc(sections, func(s *section) bool { return s.heading == heading })
	if at < 0 {
		j.t.Fatalf("%s has no section %q", page, heading)
	}
	j.pending = sections[at].blocks
}

func (j *journey) goBlock(page, heading string) string {
	j.open(page, heading)
	j.pending = slices.DeleteFunc(j.pending, func(b block) bool { return b.language != "go" })
	return j.take().text
}

func (j *journey) buildWriter() {
	frame, err := os.ReadFile("testdata/writer.go.txt")
	j.must(err)
	examples := strings.NewReplacer("$README", j.goBlock("README.md", "Set it up"), "$GUIDE", j.goBlock("docs/go.md", "Writing"))
	j.writeFile("writer.go", examples.Replace(string(frame)))
	program := filepath.Join(j.Dir, "writer")
	if out, err := exec.CommandContext(j.t.Context(), "go", "build", "-o", program, program+".go").CombinedOutput(); err != nil {
		j.t.Fatalf("the examples do not compile: %v\n%s", err, out)
	}
}

// chosenPassword replaces the README's placeholder.
const chosenPassword = "s3cret"

func (j *journey) followReadme() {
	j.open("README.md", "Set it up")
	file := j.take().text
	local := strings.NewReplacer(j.find(file, "db:5432/shop"), fmt.Sprintf("127.0.0.1:%d/postgres", j.Server.Port()), j.find(file, "kafka:9092"), j.brokers,
		j.find(file, "PASSWORD"), chosenPassword)
	j.writeFile(sharedConfig, local.Replace(file)+"web.listen-address=127.0.0.1:0\npruner.web.listen-address=127.0.0.1:0\n")
	commands := j.take().text
	setup := j.find(commands, `.* -setup`) + " -setup.application.role shop"
	output, _ := j.Shell(j.variables + setup)
	j.Exec(j.find(output, `ALTER ROLE .* REPLICATION;`)) // the first step that needs a superuser
	j.run(setup)
	j.startRelay(block{text: j.find(commands, `(?m)^outbox-relay .*`)})
	j.pruner = j.startProgram(block{text: j.find(commands, `(?m)^outbox-pruner .*`)})
	j.run("./writer")
	kafkatest.Read(j.t, []string{j.brokers}, kafkatest.Count(1), "outbox.event.order")
	j.Await(`SELECT EXISTS (SELECT FROM outbox_pruner)`)
	j.stopPrograms()
}

func (j *journey) stopPrograms() {
	_, err := j.pruner.Stop(j.Context())
	j.must(err)
	j.relay.Stop(j.t)
}

func (j *journey) followProductionPage() {
	j.run("./writer 43") // this event waits while no relay runs
	j.pending = localProductionGuide(j.operator, j.brokers)
	j.writeFile("password", chosenPassword)
	j.writeFile(sharedConfig, j.take().text)
	for command := range strings.Lines(j.take().text) {
		if strings.Contains(command, "ALTER SYSTEM") { // the last step that needs a superuser
			j.MustShell(command)
		} else {
			j.run(command)
		}
	}
	j.next() // the administrator's grants
	j.next() // the owner
	j.run(`psql "$DATABASE_URL" -c 'ALTER TABLE outbox ADD note text'`)
	j.startPrograms()
	j.take() // Prometheus' configuration
	kafkatest.Read(j.t, []string{j.brokers}, kafkatest.Count(2), "outbox.event.order")
	j.requireOutput("OK: all 2 events")
	j.requireAllExecuted()
}

func (j *journey) followGoGuide() {
	page, err := os.ReadFile("../../docs/go.md")
	j.must(err)
	j.run(j.find(string(page), `outbox-relay -print-ddl=inbox`) + ` | psql "$DATABASE_URL" -v ON_ERROR_STOP=1
		psql "$DATABASE_URL" -c 'CREATE TABLE ` + j.find(string(page), `invoices \(order_id text.*?\)`) + `'`)
	consumer := strings.Replace(j.find(string(page), `go run \./examples/consumer`), "go run .", "github.com/outbox-relay/outbox-relay", 1)
	proctest.StartProgram(j.t, procs.Config{
		Path: proctest.Build(j.t, consumer),
		Env:  []string{"DATABASE_URL=" + j.url("shop"), "BROKERS=" + j.brokers},
	})
	j.run("./writer 44")
	j.awaitInvoices("42 43 44")
}

func (j *journey) awaitInvoices(orders string) {
	j.t.Helper()
	j.Await(`SELECT coalesce(string_agg(order_id, ' ' ORDER BY order_id), '') = '` + orders + `' FROM invoices WHERE cents = 1250`)
}

func (j *journey) repairDeadLetter() {
	j.run(`psql "$DATABASE_URL" -c "INSERT INTO outbox (aggregatetype, aggregateid, type, payload)
		VALUES ('an order', '45', 'OrderPaid', jsonb_build_object('cents', 1250))"`)
	j.Await(`SELECT state ? 'dead' FROM outbox_relay`)
	j.set("ID", deployment.Query[string](j.Deployment, `SELECT id::text FROM outbox WHERE aggregateid = '45'`))
	j.set("TYPE", "order")
	j.open("docs/incidents.md", "Repairing a row")
	j.next()
	j.next()
	j.requireAllExecuted()
	j.awaitInvoices("42 43 44 45")
	j.Await(`SELECT NOT state ? 'dead' FROM outbox_relay`)
}
