package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

const (
	mostTypes  = 3 // aggregate types of a round
	partitions = 4 // of each topic: more than one, so that order is a matter of keys
	replicas   = 3 // of each partition: one on each broker
	minInSync  = 2
	// replicaLag is after how long a silent replica drops out; walSenderTimeout after how long PostgreSQL gives a silent
	// relay up. Both are far below their defaults, so that rounds meet them.
	replicaLag       = 1500 * time.Millisecond
	walSenderTimeout = 4 * time.Second
)

// stand is what stays up over all rounds: the servers, the links to them and the relay's program.
type stand struct {
	dir        string // for the program
	relay      string // path of the program
	pruner     string // path of outbox-pruner
	postgres   *pgserver.Server
	kafka      *kafkaserver.Cluster
	toPostgres *faultproxy.Proxy
	toBrokers  []*faultproxy.Proxy
	registry   *srfake.Registry
}

// newStand starts everything. The caller must close it, also after an error.
func newStand(ctx context.Context, race bool) (*stand, error) {
	s := &stand{registry: srfake.New()}
	if err := s.build(ctx, race); err != nil {
		return s, err
	}
	var err error
	s.postgres, err = pgserver.Start(ctx, pgserver.Config{
		Settings: map[string]string{
			"wal_sender_timeout":        fmt.Sprint(walSenderTimeout.Milliseconds()),
			"logical_decoding_work_mem": "64kB",  // transactions above it go through the disk
			"max_wal_size":              "128MB", // it is copied
		},
		Files: map[string][]byte{"pg_hba.conf": []byte(access)},
	})
	if err != nil {
		return s, err
	}
	const first = "first"
	err = s.postgres.Exec(ctx, `CREATE ROLE `+relayRole+` LOGIN SUPERUSER REPLICATION PASSWORD '`+first+`'`)
	if err := errors.Join(err, s.writePassword(first)); err != nil {
		return s, err
	}
	if s.toPostgres, err = faultproxy.Listen(fmt.Sprintf("127.0.0.1:%d", s.postgres.Port())); err != nil {
		return s, err
	}
	return s, s.startKafka(ctx)
}

// relayRole is that of all relays, the only one that has a password.
const (
	relayRole = "relay"
	access    = "host all " + relayRole + " 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust\nhost replication all 127.0.0.1/32 trust\n"
)

// passwordFile is where all relays read their password.
func (s *stand) passwordFile() string { return filepath.Join(s.dir, "password") }

func (s *stand) writePassword(password string) error {
	if err := os.WriteFile(s.passwordFile(), []byte(password), 0o600); err != nil {
		return fmt.Errorf("write the relay's password: %w", err)
	}
	return nil
}

// build makes the program as a user would, or with the race detector in it.
func (s *stand) build(ctx context.Context, race bool) (err error) {
	if s.dir, err = os.MkdirTemp("", "outbox-soak-bin-"); err != nil {
		return fmt.Errorf("make a folder for the relay: %w", err)
	}
	s.relay, err = procs.Build(ctx, procs.RelayPackage, s.dir, "-race="+strconv.FormatBool(race))
	if err == nil {
		s.pruner, err = procs.Build(ctx, "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner", s.dir)
	}
	return err
}

func (s *stand) startKafka(ctx context.Context) (err error) {
	var addrs []string
	for range replicas {
		proxy, err := faultproxy.Listen("")
		if err != nil {
			return err
		}
		s.toBrokers = append(s.toBrokers, proxy)
		addrs = append(addrs, proxy.Addr())
	}
	s.kafka, err = kafkaserver.Start(ctx, kafkaserver.Config{Brokers: replicas, Listeners: map[string]kafkaserver.Listener{"PROXIED": {Proxies: addrs}}, Settings: map[string]string{
		"default.replication.factor":   fmt.Sprint(replicas),
		"min.insync.replicas":          fmt.Sprint(minInSync),
		"replica.lag.time.max.ms":      fmt.Sprint(replicaLag.Milliseconds()),
		"replica.fetch.wait.max.ms":    "250",
		"broker.session.timeout.ms":    "3000",
		"broker.heartbeat.interval.ms": "500",
		"num.partitions":               fmt.Sprint(partitions),
	}})
	if err != nil {
		return err
	}
	for i, addr := range s.kafka.ListenerAddrs("PROXIED") {
		s.toBrokers[i].Forward(addr)
	}
	topics := secondTopics()
	for n := range mostTypes + guest + 1 {
		topics = append(topics, load.Topic(commonType(n)))
	}
	for _, topic := range topics {
		if err := s.kafka.CreateTopic(ctx, topic, partitions, replicas, nil); err != nil {
			return err
		}
	}
	return errors.Join(s.kafka.CreateTopic(ctx, commonDeadLetters, 1, replicas, nil),
		s.kafka.CreateTopic(ctx, secondPrefix+commonDeadLetters, 1, replicas, nil))
}

// commonType is an aggregate type whose topic serves all rounds. Topics are never deleted: a broker of Kafka 4.4 that
// starts after that may not find its way back into the cluster ("Topic ID ... existed in isrMembers, but not in the
// topics map").
func commonType(n int) string { return fmt.Sprintf("common.%d", n) }

// bootstrap is what the relay is told: the links, not the brokers.
func (s *stand) bootstrap() string {
	addrs := make([]string, len(s.toBrokers))
	for i, p := range s.toBrokers {
		addrs[i] = p.Addr()
	}
	return strings.Join(addrs, ",")
}

// dsn is a database's URL over the link.
func (s *stand) dsn(database string) (string, error) {
	u, err := url.Parse(s.postgres.DSN(database))
	if err != nil {
		return "", fmt.Errorf("parse the server's URL: %w", err)
	}
	u.Host, u.User = s.toPostgres.Addr(), url.User(relayRole)
	return u.String(), nil
}

// heal takes back what faults have left, before the end of a round is judged.
func (s *stand) heal() {
	for _, p := range append([]*faultproxy.Proxy{s.toPostgres}, s.toBrokers...) {
		p.Heal()
	}
}

// close ends everything.
func (s *stand) close() error {
	s.registry.Close()
	var errs []error
	if s.kafka != nil {
		errs = append(errs, s.kafka.Close())
	}
	if s.postgres != nil {
		errs = append(errs, s.postgres.Close())
	}
	for _, p := range append([]*faultproxy.Proxy{s.toPostgres}, s.toBrokers...) {
		if p != nil {
			errs = append(errs, p.Close())
		}
	}
	return errors.Join(append(errs, os.RemoveAll(s.dir))...)
}
