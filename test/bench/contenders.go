package main

import (
	"context"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/bench/floor"
	"github.com/outbox-relay/outbox-relay/test/harness/debezium"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// The contenders' names in tables.
const (
	nameRelay    = "outbox-relay"
	nameAvro     = "outbox-relay, Avro"
	namePolling  = "outbox-relay, polling"
	nameReceive  = "pg_recvlogical"
	nameReader   = "bare reader"
	nameProducer = "bare producer"
	nameBoth     = "bare reader and producer"
	nameSlower   = "the slower bare program" // of reader and producer, in each round
	nameLeases   = "row leases"
	nameDebezium = "Debezium, defaults"
	nameTuned    = "Debezium, tuned"
)

// contender is a program to be measured.
type contender struct {
	name  string
	polls bool // the table; others read the WAL
	ends  bool // when it is done; others run until all records have arrived
	start func(context.Context, job) (*procs.Proc, error)
}

// job is what a contender is given to do.
type job struct {
	db      *database
	dsn     string
	slot    string   // which stands before the first row
	prefix  string   // of topics; the aggregate type follows
	topics  []string // all that exist
	rows    int
	payload int
	end     string // position in the WAL behind the last row
	dir     string // for files; a contender that is started again finds them there
}

// relays are the relay that was built and, to compare it with, the one of -baseline.
func (l *lab) relays() []contender { return l.relaysWith(nameRelay) }

func (l *lab) relaysWith(name string, args ...string) []contender {
	list := []contender{{name: name, start: startRelay(l.relay, args)}}
	if l.baseline != "" && l.baselineTakes(args) {
		list = append(list, contender{name: name + ", baseline", start: startRelay(l.baseline, args)})
	}
	return list
}

// baselineTakes reports whether the baseline has these options; an older build may not.
func (l *lab) baselineTakes(args []string) bool {
	help, _ := exec.Command(l.baseline, "-help", "all").CombinedOutput() // a program that does not run fails in its first round
	return !slices.ContainsFunc(args, func(arg string) bool {
		return strings.HasPrefix(arg, "-") && !strings.Contains(string(help), arg)
	})
}

// readers do not need Java, whose driver knows no Unix socket.
func (l *lab) readers() []contender {
	list := l.relays()
	if l.receive != "" {
		list = append(list, contender{name: nameReceive, ends: true, start: l.startReceive})
	}
	list = append(list, contender{name: nameReader, ends: true, start: l.startFloor(floor.Reader)}, l.both())
	return append(list, contender{name: nameProducer, ends: true, start: l.startFloor(floor.Producer)})
}

func (l *lab) both() contender { return contender{name: nameBoth, start: l.startFloor(floor.Relay)} }

func (l *lab) everybody() []contender {
	return append(l.readers(), l.debeziums(map[string]string{"max.batch.size": "8192", "max.queue.size": "32768", "poll.interval.ms": "10"},
		map[string]string{"producer.linger.ms": "5", "producer.batch.size": "524288", "producer.buffer.memory": "67108864"})...)
}

func (l *lab) formats() []contender {
	return append(l.relaysWith(nameAvro, "-key.converter", "avro", "-key.converter.schema.registry.url", l.schemas.URL(),
		"-value.converter", "avro", "-value.converter.schema.registry.url", l.schemas.URL()), l.relays()...)
}

func (l *lab) pollers() []contender {
	list := append(l.relaysWith(namePolling, "-mode", "polling", "-lease.duration", "1s"),
		contender{name: nameLeases, start: l.startFloor(floor.Leases)})
	for i := range list {
		list[i].polls = true
	}
	return list
}

// live are those that bring rows from a table to a topic for as long as they run.
func (l *lab) live() []contender {
	list := append(l.relays(), l.pollers()[0], l.both())
	return append(list, l.debeziums(map[string]string{"poll.interval.ms": "2"}, map[string]string{"producer.linger.ms": "0"})...)
}

// startReceive starts the client that belongs to PostgreSQL.
func (l *lab) startReceive(_ context.Context, j job) (*procs.Proc, error) {
	return procs.Start(procs.Config{Path: l.receive, Args: []string{
		"--dbname", j.dsn, "--slot", j.slot, "--start", "--no-loop", "--no-password", "--file", "/dev/null",
		"--option", "proto_version=1", "--option", "publication_names=" + publication, "--endpos", j.end,
	}})
}

func (l *lab) startFloor(name string) func(context.Context, job) (*procs.Proc, error) {
	return func(_ context.Context, j job) (*procs.Proc, error) {
		program := floor.Program{
			Name: name, DSN: j.dsn, Slot: j.slot, Publication: publication, Brokers: l.kafka.Addrs(),
			Prefix: j.prefix, Topics: j.topics, Rows: j.rows, Payload: j.payload,
		}
		return procs.Start(procs.Config{Path: l.self, Args: program.Args()})
	}
}

// startRelay runs a relay with its defaults, apart from where it reads and writes, and more.
func startRelay(program string, more []string) func(context.Context, job) (*procs.Proc, error) {
	return func(_ context.Context, j job) (*procs.Proc, error) {
		return procs.Start(procs.Config{Path: program, Args: append([]string{
			"-database.url", j.dsn, "-slot.name", j.slot, "-publication.name", publication,
			"-publication.autocreate.mode", "disabled", "-table.include.list", "public.outbox",
			"-bootstrap.servers", j.db.lab.kafka.Bootstrap(), "-route.topic.replacement", j.prefix + "${routedByValue}",
			"-web.listen-address", "127.0.0.1:0", "-log.format", "json",
		}, more...)})
	}
}

// debeziums are Debezium as it comes, and with other settings of connector and worker.
func (l *lab) debeziums(connector, worker map[string]string) []contender {
	if !l.Debezium {
		return nil
	}
	return []contender{
		{name: nameDebezium, start: l.startDebezium(nil, nil)},
		{name: nameTuned, start: l.startDebezium(connector, worker)},
	}
}

func (l *lab) startDebezium(connector, worker map[string]string) func(context.Context, job) (*procs.Proc, error) {
	return func(ctx context.Context, j job) (*procs.Proc, error) {
		config := map[string]string{
			"publication.name": publication, "publication.autocreate.mode": "disabled", "database.sslmode": "disable",
			"transforms.outbox.route.topic.replacement": j.prefix + "${routedByValue}",
		}
		maps.Copy(config, connector)
		w, err := debezium.Start(ctx, debezium.Config{
			Bootstrap: l.kafka.Bootstrap(), Dir: j.dir, Settings: worker,
			Connectors: []debezium.Connector{debezium.Outbox("outbox", l.postgres.Port(), j.db.name, j.slot, config)},
		})
		if err != nil {
			return nil, err
		}
		return w.Proc, nil
	}
}
