package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

const mostRelays = 4

// relayCounts are the numbers of relays that are compared. Each divides mostRelays.
var relayCounts = []int{1, 2, mostRelays}

func relaysName(n int) string {
	if n == 1 {
		return "1 relay"
	}
	return fmt.Sprint(n, " relays")
}

// layout says how a backlog is divided between relays. Either its servers or its tables number mostRelays.
type layout struct {
	servers int
	tables  int // on each server
	rows    int // on each server
	needs   setup
}

// assignment is what one relay reads.
type assignment struct {
	db     *database
	tables []string
}

// assign gives each of n relays its own server, or an equal part of the only server's tables. It also returns the databases in use.
func (lay layout) assign(all []*database, n int) (assignments []assignment, used []*database) {
	used = all[:min(n, len(all))]
	relaysPerServer := n / len(used)
	for _, db := range used {
		for tables := range slices.Chunk(tableNames(lay.tables), lay.tables/relaysPerServer) {
			assignments = append(assignments, assignment{db, tables})
		}
	}
	return assignments, used
}

func scaledOut(title string, lay layout, goals ...goal) comparison {
	run := func(ctx context.Context, l *lab, reps repetitions) (*board, error) { return l.scaleOut(ctx, lay, reps) }
	for _, n := range relayCounts {
		goals = append(goals, atMost(relaysName(n), memory, memoryGoal.limit))
	}
	return comparison{section: scaling, size: normal, title: title, run: run, goals: goals}
}

// scaleOut compares what a row costs when different numbers of relays send to one topic at the same time.
func (l *lab) scaleOut(ctx context.Context, lay layout, reps repetitions) (b *board, err error) {
	lay.rows = l.scaled(shape{rows: lay.rows}).rows
	var all []*database
	for range lay.servers {
		server, startErr := startPostgres(ctx)
		if startErr != nil {
			return nil, startErr
		}
		defer func() { err = errors.Join(err, server.Close()) }()
		db := &database{lab: l, server: server, name: "scaling", setup: lay.needs}
		if err := db.prepareLayout(ctx, lay); err != nil {
			return nil, err
		}
		all = append(all, db)
	}
	// A broker that is still compiling would make the first run, that of one relay, look expensive. A warm-up reads only one server.
	plan := trial{repetitions: reps, rows: lay.rows, warmUps: 2*lay.servers - 1}
	counts := map[string]int{}
	for _, n := range relayCounts {
		counts[relaysName(n)] = n
		plan.contenders = append(plan.contenders, contender{name: relaysName(n)})
	}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) {
		assignments, used := lay.assign(all, counts[c.name])
		return l.withTopics(ctx, used[0], shape{rows: lay.rows * len(used)}, c, func(j job) (result, error) {
			run := &jointRun{lab: l, job: j, databases: used, assignments: assignments}
			r, err := run.measure(ctx)
			return r, errors.Join(err, run.close())
		})
	})
}

// jointRun is one run of several relays. Its job has their topic, and the sum of their rows.
type jointRun struct {
	lab         *lab
	job         job
	databases   []*database
	assignments []assignment
	relays      []*procs.Proc // in the order of assignments
}

func (r *jointRun) slot(relay int) string { return fmt.Sprint(r.job.slot, "_", relay) }

func (r *jointRun) measure(ctx context.Context) (result, error) {
	for i, a := range r.assignments {
		if err := a.copyOrigin(ctx, r.slot(i)); err != nil {
			return nil, err
		}
	}
	if err := r.lab.settle(ctx); err != nil {
		return nil, err
	}
	before, err := r.usage()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := r.drain(ctx); err != nil {
		for _, p := range r.relays {
			err = withOutput(err, p)
		}
		return nil, err
	}
	elapsed := time.Since(began)
	after, err := r.usage()
	if err != nil {
		return nil, err
	}
	rows := float64(r.job.rows)
	perRow := func(used time.Duration) float64 { return used.Seconds() * 1e6 / rows }
	postgres, kafka := after.postgres-before.postgres, after.kafka-before.kafka
	// With a core for each relay and another for its PostgreSQL processes, the busier of the two would set the duration.
	unsharedSeconds := max(postgres, after.relays).Seconds() / float64(len(r.relays))
	return result{
		combinedCPU: perRow(postgres + after.relays + kafka),
		serverCPU:   perRow(postgres),
		relayCPU:    perRow(after.relays),
		brokerCPU:   perRow(kafka),
		speed:       rows / elapsed.Seconds(),
		capacity:    rows / unsharedSeconds,
		memory:      megabytes(after.peak),
	}, r.checkModes(ctx)
}

// drain starts the relays, and waits until the topic has all rows.
func (r *jointRun) drain(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.lab.kafka.Addrs()...))
	if err != nil {
		return err
	}
	defer client.Close()
	for i, a := range r.assignments {
		j := r.job
		j.dsn, j.slot, j.tables = a.db.server.DSN(a.db.name), r.slot(i), strings.Join(a.tables, ",")
		args := []string{"-slot.recover", "-publication.name", publicationOf(a.tables)}
		if a.db.setup == forPolling {
			args = []string{"-mode", "polling"}
		}
		p, err := startRelay(r.lab.relay, args...)(ctx, j)
		if err != nil {
			return err
		}
		r.relays = append(r.relays, p)
	}
	_, err = contender{}.awaitEnd(ctx, r.relays[0], kadm.NewClient(client), r.job)
	return err
}

// checkModes rejects a run in which a slot recovery has polled rows that were meant to be streamed.
func (r *jointRun) checkModes(ctx context.Context) error {
	for i, a := range r.assignments {
		var polls bool
		err := a.db.conn.QueryRow(ctx, "SELECT bool_or(mode = 'polling') FROM outbox_relay WHERE name = $1", r.slot(i)).Scan(&polls)
		if err != nil {
			return fmt.Errorf("read the mode of %s: %w", r.slot(i), err)
		}
		if polls != (a.db.setup == forPolling) || strings.Contains(r.relays[i].Stderr(), "mode changed") {
			return withOutput(errors.New("a relay changed its mode"), r.relays[i])
		}
	}
	return nil
}

// jointUsage is the CPU time that each kind of program has used so far.
type jointUsage struct {
	postgres time.Duration
	relays   time.Duration
	kafka    time.Duration
	peak     int64 // resident bytes of the largest relay
}

func (r *jointRun) usage() (u jointUsage, err error) {
	for _, db := range r.databases {
		used, err := familyCPU(db.server.Pid())
		if err != nil {
			return u, err
		}
		u.postgres += used
	}
	for _, p := range r.relays {
		used, cpuErr := p.CPU()
		peak, memoryErr := p.PeakRSS()
		if err := errors.Join(cpuErr, memoryErr); err != nil {
			return u, err
		}
		u.relays, u.peak = u.relays+used, max(u.peak, peak)
	}
	u.kafka, err = procs.CPU(r.lab.kafka.Pid(0))
	return u, err
}

func (r *jointRun) close() (err error) {
	for _, p := range r.relays {
		err = errors.Join(err, p.Close())
	}
	return err
}
