package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
)

// job is the input and output of one run of a contender.
type job struct {
	db        *database
	dsn       string
	bootstrap string
	slot      string   // positioned before the first row
	prefix    string   // of topics; the aggregate type follows
	topics    []string // for events
	tables    string   // the value of -table.include.list, if there are several
	rows      int
	payload   int
	dir       string   // for files; a contender that is restarted finds them there
	relayArgs []string // that every relay needs for this slot
}

func (j job) transactionalID() string { return j.slot }

// withJob calls do with a new slot, new topics and a new directory. The slot is dropped with the database.
func (l *lab) withJob(ctx context.Context, db *database, s shape, c contender, do func(job) (result, error)) (result, error) {
	return l.withTopics(ctx, db, s, c, func(j job) (result, error) {
		if err := db.createSlot(ctx, j.slot, c.needs); err != nil {
			return nil, err
		}
		// Without a choice, a relay would first search a slot that no relay has used for the rows of the table.
		if c.needs == forStreaming {
			j.relayArgs = []string{"-snapshot.mode", "no_data"}
		}
		return do(j)
	})
}

// withTopics is withJob without the slot.
func (l *lab) withTopics(ctx context.Context, db *database, s shape, c contender, do func(job) (result, error)) (r result, err error) {
	l.jobs++
	j := job{
		db:      db,
		slot:    fmt.Sprintf("job_%d", l.jobs),
		prefix:  fmt.Sprintf("job-%d.", l.jobs),
		rows:    s.rows,
		payload: max(s.payload, 300),
		dir:     filepath.Join(l.dir, fmt.Sprintf("job-%d", l.jobs)),
	}
	j.dsn, j.bootstrap = l.route(db, s, c)
	for _, kind := range s.kinds() {
		j.topics = append(j.topics, j.prefix+kind)
	}
	var receipts []string
	if c.transactional {
		receipts = []string{j.transactionalID() + ".receipts"}
	}
	defer func() { err = errors.Join(err, os.RemoveAll(j.dir), l.deleteTopics(slices.Concat(j.topics, receipts))) }()
	err = errors.Join(
		os.Mkdir(j.dir, 0o755),
		l.createTopics(ctx, j.topics, cmp.Or(s.partitions, l.partitions)),
		l.createTopics(ctx, receipts, 1),
	)
	if err != nil {
		return nil, err
	}
	return do(j)
}

// route returns a contender's addresses of PostgreSQL and Kafka, and sets the proxies' delays.
func (l *lab) route(db *database, s shape, c contender) (dsn, bootstrap string) {
	dsn, bootstrap = l.postgres.DSN(db.name), l.kafka.Bootstrap()
	if s.tls {
		dsn = strings.Replace(dsn, "sslmode=disable", "sslmode=require", 1)
	}
	if s.socket {
		dsn = fmt.Sprintf("host=%s port=%d dbname=%s user=postgres", l.postgres.SocketDir(), l.postgres.Port(), db.name)
	}
	if c.database.proxied {
		l.databaseProxy.SetBoth(faultproxy.Faults{Delay: c.database.roundTrip / 2})
		dsn = strings.Replace(dsn, l.postgresAddr(), l.databaseProxy.Addr(), 1)
	}
	if c.broker.proxied {
		l.brokerProxy.SetBoth(faultproxy.Faults{Delay: c.broker.roundTrip / 2})
		bootstrap = l.brokerProxy.Addr()
	}
	return dsn, bootstrap
}

func (l *lab) createTopics(ctx context.Context, topics []string, partitions int32) error {
	return eachTopic(topics, func(topic string) error {
		return l.kafka.CreateTopic(ctx, topic, partitions, 1, map[string]string{"file.delete.delay.ms": "100"})
	})
}

// deleteTopics also works after the run was canceled.
func (l *lab) deleteTopics(topics []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	return eachTopic(topics, func(topic string) error { return l.kafka.DeleteTopic(ctx, topic) })
}

// eachTopic works on several topics at once, because each request waits for the controller.
func eachTopic(topics []string, do func(topic string) error) error {
	var group errgroup.Group
	group.SetLimit(16)
	for _, topic := range topics {
		group.Go(func() error { return do(topic) })
	}
	return group.Wait()
}
