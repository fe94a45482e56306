package main

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/test/bench/floor"
	"github.com/outbox-relay/outbox-relay/test/harness/debezium"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// The contenders' names in tables.
const (
	nameRelay         = "outbox-relay"
	nameAvro          = "outbox-relay, Avro"
	namePolling       = "outbox-relay, polling"
	nameNoRecovery    = "outbox-relay -slot.recover=false"
	nameLinger        = "outbox-relay -linger.ms=100"
	nameTransactional = "outbox-relay -transactional.id"
	nameHeaders       = "outbox-relay -table.field.event.headers"
	nameEmbedded      = "ten embedded relays"
	nameNoRelay       = "no relay"
	nameBaseline      = "baseline"
	nameReceive       = "pg_recvlogical"
	nameReader        = "bare reader"
	nameProducer      = "bare producer"
	nameBoth          = "bare reader and producer"
	nameLeases        = "row-lease poller"
	nameJava          = "Java producer"
	nameDebezium      = "Debezium, defaults"
	nameTuned         = "Debezium, tuned"
)

// contender is a program to be measured.
type contender struct {
	name          string
	needs         setup
	ends          bool // it exits when it is done; others run until all records have arrived
	silent        bool // it sends nothing to Kafka
	transactional bool
	reference     bool // another project's program, or an outer bound; it runs -reference.rounds times
	probed        bool // it serves /readyz
	tables        int  // replaces the number of tables of a steady workload
	broker        link
	database      link
	start         starter
}

type starter func(context.Context, job) (*procs.Proc, error)

// link is the path to a server. The zero value is a direct connection.
type link struct {
	proxied   bool
	roundTrip time.Duration // added by the proxy
}

// delayed is the name of a contender that connects through a proxy.
func delayed(name string, roundTrip time.Duration) string {
	return name + ", " + strconv.FormatInt(roundTrip.Milliseconds(), 10) + " ms"
}

func (c contender) brokerAt(roundTrip time.Duration) contender {
	c.name, c.broker = delayed(c.name, roundTrip), link{proxied: true, roundTrip: roundTrip}
	return c
}

func (c contender) databaseAt(roundTrip time.Duration) contender {
	c.name, c.database = delayed(c.name, roundTrip), link{proxied: true, roundTrip: roundTrip}
	return c
}

// withDefaultSetup streams with slot recovery, as a relay does after -setup. The option makes a run fail that would lack it.
func withDefaultSetup(name, binary string, args ...string) contender {
	return contender{name: name, needs: forRecovery, start: startRelay(binary, append([]string{"-slot.recover"}, args...)...)}
}

func withoutRecovery(name, binary string) contender {
	return contender{name: name, start: startRelay(binary, "-slot.recover=false")}
}

func (l *lab) streaming() contender { return withDefaultSetup(nameRelay, l.relay) }

var pollingArgs = []string{"-mode", "polling", "-lease.duration", "1s"}

func (l *lab) polling() contender {
	return contender{name: namePolling, needs: forPolling, start: startRelay(l.relay, pollingArgs...)}
}

func (l *lab) lingering() contender { return withDefaultSetup(nameLinger, l.relay, "-linger.ms=100") }

func (l *lab) transactional() contender {
	return contender{name: nameTransactional, needs: forRecovery, transactional: true, start: func(ctx context.Context, j job) (*procs.Proc, error) {
		return withDefaultSetup(nameTransactional, l.relay, "-transactional.id", j.transactionalID()).start(ctx, j)
	}}
}

func (l *lab) avro() contender {
	return withDefaultSetup(nameAvro, l.relay,
		"-key.converter", "avro", "-key.converter.schema.registry.url", l.schemas.URL(),
		"-value.converter", "avro", "-value.converter.schema.registry.url", l.schemas.URL())
}

// withBaseline returns the relay and, with -baseline, the other build with the same arguments.
func (l *lab) withBaseline(relay contender, args ...string) []contender {
	if l.baseline == "" {
		return []contender{relay}
	}
	return []contender{relay, {name: nameBaseline, needs: relay.needs, ends: relay.ends, start: startRelay(l.baseline, args...)}}
}

func (l *lab) relays() []contender { return l.withBaseline(l.streaming(), "-slot.recover") }

func (l *lab) both() contender { return contender{name: nameBoth, start: l.startFloor(floor.Relay)} }

// readers read the WAL without Java, whose driver does not support Unix sockets.
func (l *lab) readers() []contender {
	list := append(l.relays(), l.both(), contender{name: nameReader, ends: true, silent: true, reference: true, start: l.startFloor(floor.Reader)})
	if l.receive != "" {
		list = append(list, contender{name: nameReceive, ends: true, silent: true, reference: true, start: l.startReceive})
	}
	return list
}

// The tuning of Debezium's connector and worker.
var (
	throughputConnector = map[string]string{"max.batch.size": "8192", "max.queue.size": "32768", "poll.interval.ms": "10"}
	throughputWorker    = map[string]string{"producer.linger.ms": "5", "producer.batch.size": "524288", "producer.buffer.memory": "67108864"}
	latencyConnector    = map[string]string{"poll.interval.ms": "2"}
	latencyWorker       = map[string]string{"producer.linger.ms": "0"}
)

func (l *lab) everybody() []contender {
	producer := contender{name: nameProducer, ends: true, reference: true, start: l.startFloor(floor.Producer)}
	return slices.Concat(l.readers(), []contender{producer}, l.debeziums(throughputConnector, throughputWorker))
}

// usual adds the other programs only to a full run.
func (l *lab) usual() []contender {
	if l.full {
		return l.everybody()
	}
	return l.relays()
}

func (l *lab) features() []contender {
	return append(l.relays(), withoutRecovery(nameNoRecovery, l.relay), l.lingering(), l.transactional(), l.avro())
}

func (l *lab) withHeaders() []contender {
	return []contender{l.streaming(), withDefaultSetup(nameHeaders, l.relay, "-table.field.event.headers", "headers")}
}

func (l *lab) relayAndDebezium() []contender {
	return append([]contender{l.streaming()}, tunedOnly(l.debeziums(throughputConnector, throughputWorker))...)
}

func tunedOnly(debeziums []contender) []contender {
	return slices.DeleteFunc(debeziums, func(c contender) bool { return c.name != nameTuned })
}

func (l *lab) pollers() []contender {
	leases := contender{name: nameLeases, needs: forPolling, reference: true, start: l.startFloor(floor.Leases)}
	return append(l.withBaseline(l.polling(), pollingArgs...), leases)
}

// The round trips that the proxies add.
const (
	near = 2 * time.Millisecond
	far  = 20 * time.Millisecond

	overseas = 80 * time.Millisecond
)

// distantBroker includes the proxy without a delay, to show what the proxy itself costs.
func (l *lab) distantBroker() []contender {
	list := []contender{l.streaming(), l.streaming().brokerAt(0)}
	others := []contender{l.streaming(), {name: nameJava, ends: true, reference: true, start: l.startJava}}
	for _, c := range l.debeziums(throughputConnector, throughputWorker) {
		if c.name == nameTuned || l.full {
			others = append(others, c)
		}
	}
	for _, roundTrip := range []time.Duration{near, far} {
		for _, c := range others {
			list = append(list, c.brokerAt(roundTrip))
		}
	}
	return list
}

// distantDatabase runs the baseline, which gets args, over the same proxies.
func distantDatabase(relay func(*lab) contender, args ...string) func(*lab) []contender {
	return func(l *lab) []contender {
		list := []contender{relay(l), relay(l).databaseAt(0)}
		for _, roundTrip := range []time.Duration{near, far} {
			for _, c := range l.withBaseline(relay(l), args...) {
				list = append(list, c.databaseAt(roundTrip))
			}
		}
		return list
	}
}

func (l *lab) pollerNearAndFar() []contender {
	return []contender{l.polling(), l.polling().databaseAt(far)}
}

func distantDatabaseGoals(name string) (goals []goal) {
	for _, roundTrip := range []time.Duration{near, far} {
		goals = append(goals, faster(delayed(name, roundTrip), delayed(nameBaseline, roundTrip), 1))
	}
	return goals
}

// live compares both modes with a minimal program.
func (l *lab) live() []contender { return []contender{l.streaming(), l.polling(), l.both()} }

func (l *lab) liveQuiet() []contender { return append(l.relays(), l.polling(), l.both()) }

func (l *lab) liveEverybody() []contender {
	return slices.Concat(l.relays(), []contender{l.lingering(), l.polling(), l.transactional()}, l.debeziums(latencyConnector, latencyWorker))
}

// liveBusy shows the cost of the checkpoints, which is highest at a high rate.
func (l *lab) liveBusy() []contender {
	return []contender{l.streaming(), withoutRecovery(nameNoRecovery, l.relay), l.polling()}
}

// startJava runs Kafka's own producer benchmark. A payload file saves it from generating random bytes for each record.
func (l *lab) startJava(_ context.Context, j job) (*procs.Proc, error) {
	payload := filepath.Join(j.dir, "payload")
	if err := os.WriteFile(payload, []byte(strings.Repeat("x", j.payload)), 0o600); err != nil {
		return nil, err
	}
	return procs.Start(procs.Config{Path: "java", Args: []string{
		"-Xmx512m", "-XX:-UsePerfData", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", filepath.Join(l.jars, "*"),
		"org.apache.kafka.tools.ProducerPerformance", "--bootstrap-server", j.bootstrap, "--topic", j.topics[0],
		"--num-records", strconv.Itoa(j.rows), "--payload-file", payload, "--throughput", "-1",
		"--command-property", "batch.size=262144",
	}})
}

// startReceive starts the client that belongs to PostgreSQL.
func (l *lab) startReceive(_ context.Context, j job) (*procs.Proc, error) {
	return procs.Start(procs.Config{Path: l.receive, Args: []string{
		"--dbname", j.dsn, "--slot", j.slot, "--start", "--no-loop", "--no-password", "--file", "/dev/null",
		"--option", "proto_version=1", "--option", "publication_names=" + publication, "--endpos", j.db.end,
	}})
}

func (l *lab) startFloor(name string) starter {
	return func(_ context.Context, j job) (*procs.Proc, error) {
		program := floor.Program{
			Name: name, DSN: j.dsn, Slot: j.slot, Publication: publication, Brokers: []string{j.bootstrap},
			Prefix: j.prefix, Topics: j.topics, Rows: j.rows, Payload: j.payload,
		}
		return procs.Start(procs.Config{Path: l.self, Args: program.Args()})
	}
}

// startRelay runs a relay with its defaults, apart from where it reads and writes, and more.
func startRelay(program string, more ...string) starter {
	return func(_ context.Context, j job) (*procs.Proc, error) {
		return procs.Start(procs.Config{Path: program, Args: slices.Concat([]string{
			"-database.url", j.dsn, "-slot.name", j.slot, "-publication.name", publication,
			"-publication.autocreate.mode", "disabled", "-table.include.list", cmp.Or(j.tables, "public.outbox"),
			"-bootstrap.servers", j.bootstrap, "-route.topic.replacement", j.prefix + "${routedByValue}",
			"-web.listen-address", "127.0.0.1:0", "-log.format", "json",
		}, j.relayArgs, more)})
	}
}

// debeziums are Debezium as it comes, and with other settings of connector and worker.
func (l *lab) debeziums(connector, worker map[string]string) []contender {
	if !l.debezium {
		return nil
	}
	return []contender{
		{name: nameDebezium, reference: true, start: l.startDebezium(nil, nil)},
		{name: nameTuned, reference: true, start: l.startDebezium(connector, worker)},
	}
}

func (l *lab) startDebezium(connector, worker map[string]string) starter {
	return func(ctx context.Context, j job) (*procs.Proc, error) {
		config := map[string]string{
			"publication.name": publication, "publication.autocreate.mode": "disabled", "database.sslmode": "disable",
			"transforms.outbox.route.topic.replacement": j.prefix + "${routedByValue}",
		}
		maps.Copy(config, connector)
		w, err := debezium.Start(ctx, debezium.Config{
			Bootstrap: j.bootstrap, Dir: j.dir, Settings: worker,
			Connectors: []debezium.Connector{debezium.Outbox("outbox", l.postgres.Port(), j.db.name, j.slot, config)},
		})
		if err != nil {
			return nil, err
		}
		return w.Proc, nil
	}
}
