package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/debezium"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// lab is the servers and programs around the contenders. One goroutine owns it.
type lab struct {
	options
	log      io.Writer // tells the progress
	postgres *pgserver.Server
	kafka    *kafkaserver.Cluster
	schemas  *srfake.Registry
	dir      string
	self     string // this program, which is some of the contenders too
	receive  string // path of pg_recvlogical; empty when these PostgreSQL programs lack it
	jobs     int    // made so far
	jars     string // Kafka's
	warm     bool   // the broker has received a backlog
	warmLive bool   // and single events

	prunerPath string // see pruner

	// Proxies that add latency. A run sets their delay before it starts.
	brokerProxy, databaseProxy *faultproxy.Proxy
}

// newLab builds the programs and starts the servers. The caller must call close, also after an error.
func newLab(ctx context.Context, o options, log io.Writer) (*lab, error) {
	l := &lab{options: o, log: log, schemas: srfake.New()}
	err := forgetEnvironment()
	if err != nil {
		return l, err
	}
	if l.dir, err = os.MkdirTemp("", "outbox-bench-"); err != nil {
		return l, err
	}
	if l.self, err = os.Executable(); err != nil {
		return l, err
	}
	l.say("building programs and starting servers")
	if l.relay == "" {
		if l.relay, err = procs.Build(ctx, procs.RelayPackage, l.dir, versionFlags(ctx)...); err != nil {
			return l, err
		}
	}
	if version := release.Version(l.baseline); slices.Contains(release.All, version) {
		if l.baseline, err = release.BuildRelay(ctx, version); err != nil {
			return l, err
		}
	}
	if l.debezium {
		if _, err := debezium.Fetch(ctx); err != nil {
			return l, err
		}
	}
	if l.postgres, err = startPostgres(ctx); err != nil {
		return l, err
	}
	if path := filepath.Join(l.postgres.Binaries().Dir, nameReceive); exists(path) {
		l.receive = path
	} else {
		l.say("skipping %s: this PostgreSQL installation lacks it; install Debian's postgresql package", nameReceive)
	}
	if l.databaseProxy, err = faultproxy.ListenWide(l.postgresAddr()); err != nil {
		return l, err
	}
	return l, l.startKafka(ctx)
}

func (l *lab) postgresAddr() string { return fmt.Sprintf("127.0.0.1:%d", l.postgres.Port()) }

// startKafka starts a broker with a second listener, whose clients connect through brokerProxy.
func (l *lab) startKafka(ctx context.Context) (err error) {
	const proxied = "PROXIED"
	if l.jars, err = kafkaserver.Fetch(ctx); err != nil {
		return err
	}
	if l.brokerProxy, err = faultproxy.ListenWide(""); err != nil {
		return err
	}
	l.kafka, err = kafkaserver.Start(ctx, kafkaserver.Config{
		HeapMB:    1024,
		JVMFlags:  l.brokerFlags,
		Listeners: map[string]kafkaserver.Listener{proxied: {Proxies: []string{l.brokerProxy.Addr()}}},
		// The files of a deleted topic must be gone before the kernel writes them out during a later run.
		Settings: map[string]string{"log.segment.delete.delay.ms": "100", "log.initial.task.delay.ms": "0"},
	})
	if err == nil {
		l.brokerProxy.Forward(l.kafka.ListenerAddrs(proxied)[0])
	}
	return err
}

// startPostgres starts a server whose housekeeping stays out of the measurements, with a slot for each run.
func startPostgres(ctx context.Context) (*pgserver.Server, error) {
	authority, err := certs.NewAuthority("bench")
	if err != nil {
		return nil, err
	}
	server, err := authority.Issue(certs.Subject{Name: "server"})
	if err != nil {
		return nil, err
	}
	return pgserver.Start(ctx, pgserver.Config{
		Settings: map[string]string{
			"autovacuum": "off", "checkpoint_timeout": "1h", "max_wal_size": "16GB", "max_replication_slots": "200", "max_wal_senders": "20", "ssl": "on",
			// Only the databases of steady workloads count statements.
			"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.track": "none", "pg_stat_statements.max": "50000",
		},
		Files: map[string][]byte{"server.crt": server.Certificate, "server.key": server.Key},
	})
}

// forgetEnvironment drops what the user may have set for servers and relays of his own; it would reach the ones here.
func forgetEnvironment() error {
	for _, e := range os.Environ() {
		name, _, _ := strings.Cut(e, "=")
		if strings.HasPrefix(name, "PG") || strings.HasPrefix(name, "OUTBOX_RELAY_") {
			if err := os.Unsetenv(name); err != nil {
				return err
			}
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// close stops the servers and removes all files. It may be called however far newLab has come.
func (l *lab) close() error {
	var errs []error
	l.schemas.Close()
	for _, proxy := range []*faultproxy.Proxy{l.brokerProxy, l.databaseProxy} {
		if proxy != nil {
			errs = append(errs, proxy.Close())
		}
	}
	if l.kafka != nil {
		errs = append(errs, l.kafka.Close())
	}
	if l.postgres != nil {
		errs = append(errs, l.postgres.Close())
	}
	return errors.Join(append(errs, os.RemoveAll(l.dir))...)
}

// say tells the progress.
func (l *lab) say(format string, args ...any) {
	fmt.Fprintf(l.log, "%s  %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// cleanupTimeout is for what is done after a run; it takes milliseconds, or seconds with many topics.
const cleanupTimeout = time.Minute

// settle waits until the broker has done what the run before has left to it, such as deleting topics.
func (l *lab) settle(ctx context.Context) error {
	const every, calm = 200 * time.Millisecond, 20 * time.Millisecond
	before := time.Duration(0)
	for range l.settling / every {
		now, err := procs.CPU(l.kafka.Pid(0))
		if err != nil || now-before < calm {
			return err
		}
		before = now
		select {
		case <-time.After(every):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
