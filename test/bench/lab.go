package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/debezium"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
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
}

// newLab builds the programs and starts the servers. The caller must call close, also after an error.
func newLab(ctx context.Context, o options, log io.Writer) (*lab, error) {
	l := &lab{options: o, log: log, schemas: srfake.New()}
	forgetEnvironment()
	var err error
	if l.dir, err = os.MkdirTemp("", "outbox-bench-"); err != nil {
		return l, err
	}
	if l.self, err = os.Executable(); err != nil {
		return l, err
	}
	l.say("building programs and starting servers")
	if l.relay == "" {
		if l.relay, err = procs.Build(ctx, procs.RelayPackage, l.dir); err != nil {
			return l, err
		}
	}
	if l.Debezium {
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
		l.say("%s is left out: these PostgreSQL programs lack it; Debian's package postgresql has it", nameReceive)
	}
	l.kafka, err = kafkaserver.Start(ctx, kafkaserver.Config{HeapMB: 1024, JVMFlags: l.brokerFlags})
	return l, err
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
		Settings: map[string]string{"autovacuum": "off", "checkpoint_timeout": "1h", "max_wal_size": "16GB", "max_replication_slots": "200", "ssl": "on"},
		Files:    map[string][]byte{"server.crt": server.Certificate, "server.key": server.Key},
	})
}

// forgetEnvironment drops what the user may have set for servers and relays of his own; it would reach the ones here.
func forgetEnvironment() {
	for _, e := range os.Environ() {
		name, _, _ := strings.Cut(e, "=")
		if strings.HasPrefix(name, "PG") || strings.HasPrefix(name, "OUTBOX_RELAY_") {
			os.Unsetenv(name)
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// close stops the servers and removes all files. It may be called however far newLab has come.
func (l *lab) close() error {
	var errs []error
	l.schemas.Close()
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

// newJob makes slot, topics and folder for one run. The caller must call remove.
func (l *lab) newJob(ctx context.Context, db *database, s shape) (job, error) {
	l.jobs++
	j := job{
		db: db, dsn: l.postgres.DSN(db.name), slot: fmt.Sprintf("job_%d", l.jobs), prefix: fmt.Sprintf("job-%d.", l.jobs),
		rows: s.rows, payload: max(s.payload, 300), dir: filepath.Join(l.dir, fmt.Sprintf("job-%d", l.jobs)),
	}
	if s.tls {
		j.dsn = strings.Replace(j.dsn, "sslmode=disable", "sslmode=require", 1)
	}
	if s.socket {
		j.dsn = fmt.Sprintf("host=%s port=%d dbname=%s user=postgres", l.postgres.SocketDir(), l.postgres.Port(), db.name)
	}
	if err := os.Mkdir(j.dir, 0o755); err != nil {
		return j, err
	}
	partitions := int32(16)
	if s.thin {
		partitions = 1
	}
	for _, kind := range s.kinds() {
		if err := l.kafka.CreateTopic(ctx, j.prefix+kind, partitions, 1, nil); err != nil {
			return j, err
		}
		j.topics = append(j.topics, j.prefix+kind)
	}
	return j, db.createSlot(ctx, j.slot)
}

// remove deletes what newJob has made, also when the run was cut short. The slot goes with the database.
func (j job) remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	errs := []error{os.RemoveAll(j.dir)}
	for _, topic := range j.topics {
		errs = append(errs, j.db.lab.kafka.DeleteTopic(ctx, topic))
	}
	return errors.Join(errs...)
}

// cleanupTimeout is for what is done after a run; it takes milliseconds, or seconds with many topics.
const cleanupTimeout = time.Minute

// settle waits until the broker has done what the run before has left to it, such as deleting topics, for 5 s at most.
func (l *lab) settle(ctx context.Context) error {
	const every, calm = 200 * time.Millisecond, 20 * time.Millisecond
	before := time.Duration(0)
	for range 25 {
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
