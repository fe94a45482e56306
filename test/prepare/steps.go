package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/outbox-relay/outbox-relay/test/harness/apicurio"
	"github.com/outbox-relay/outbox-relay/test/harness/debezium"
	"github.com/outbox-relay/outbox-relay/test/harness/helm"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/promtest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// generatedColumnsMajor is the first version of PostgreSQL that publishes generated columns. Some tests ask for exactly this one.
const generatedColumnsMajor = 18

// quickSteps prepare make test.
func quickSteps() []step {
	steps := []step{{name: "PostgreSQL", run: postgres(0)}}
	for _, major := range []int{pgtest.OldestMajor, pgtest.NewestMajor} {
		steps = append(steps, step{name: fmt.Sprint("PostgreSQL ", major), run: postgres(major)})
	}
	steps = append(steps,
		step{name: "Apache Kafka", run: func(ctx context.Context) error { return kafkaserver.Prepare(ctx, kafkaserver.Config{}) }},
		step{name: "Apicurio Registry", run: find(apicurio.Fetch)},
		step{name: "PgBouncer with replication", run: find(pooler.FindWithReplication), optional: true},
		step{name: "outbox-relay", run: build(procs.RelayPackage)},
		step{name: "outbox-pruner", run: build(procs.PrunerPackage)},
	)
	if proctest.RaceEnabled() {
		steps = append(steps, step{name: "outbox-relay with the race detector", run: build(procs.RelayPackage, "-race")})
	}
	return steps
}

// slowSteps prepare what make qualify adds.
func slowSteps() []step {
	steps := []step{
		{name: fmt.Sprint("PostgreSQL ", generatedColumnsMajor), run: postgres(generatedColumnsMajor)},
		{name: "Debezium", run: find(debezium.Fetch)},
		{name: "an older Debezium", run: find(debezium.FetchOld)},
		{name: "pg_upgrade and pg_dump", run: completePostgres},
		{name: "Helm", run: find(helm.Build)},
		{
			name:     "Prometheus",
			run:      find(func(ctx context.Context) (string, error) { return promtest.Find(ctx, "promtool") }),
			optional: true, // it comes from apt-get
		},
	}
	for _, version := range release.All {
		steps = append(steps, step{
			name:     "release " + string(version),
			run:      find(func(ctx context.Context) (string, error) { return release.BuildRelay(ctx, version) }),
			optional: true, // a shallow clone lacks it
		})
	}
	return steps
}

// find adapts a function that returns a path in the cache.
func find(path func(context.Context) (string, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := path(ctx)
		return err
	}
}

// postgres also starts a server, which caches the data directory that later ones copy.
func postgres(major int) func(context.Context) error {
	return func(ctx context.Context) error {
		server, err := pgserver.Start(ctx, pgserver.Config{Major: major})
		if err != nil {
			return err
		}
		return server.Close()
	}
}

func completePostgres(ctx context.Context) error {
	for _, major := range []int{pgtest.OldestMajor, pgtest.NewestMajor} {
		if _, err := pgserver.FindComplete(ctx, major); err != nil {
			return err
		}
	}
	return nil
}

// build leaves the linked program in Go's build cache, where the suites find it.
func build(pkg string, flags ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		dir, err := os.MkdirTemp("", "outbox-bin-")
		if err != nil {
			return err
		}
		_, err = procs.Build(ctx, pkg, dir, flags...)
		return errors.Join(err, os.RemoveAll(dir))
	}
}
