package main

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
)

// section is one table of the report, by its name in -parts.
type section string

const (
	backlogs      section = "drain"
	polled        section = "polling"
	gaps          section = "gaps"
	features      section = "features"
	brokerDelay   section = "broker-distance"
	databaseDelay section = "database-distance"
	latency       section = "latency"
	slotLoss      section = "slot-loss"
	verification  section = "verify"
	pruning       section = "pruning"
	sustainedRate section = "sustained"
	databaseCost  section = "database-cost"
	busyDatabase  section = "busy-database"
	bulkJob       section = "bulk-job"
	tenants       section = "tenants"
	largeOutboxes section = "large-outbox"
	scaling       section = "scaling"
)

// columns are the metrics of each section's table, the main one first.
var columns = map[section][]metric{
	backlogs:      {speed, steady, cpu, serverCPU, brokerCPU, memory},
	polled:        {speed, cpu, serverCPU, wal, memory},
	gaps:          {totalCPU, duration, wal, memory},
	features:      {speed, cpu, serverCPU, brokerCPU, memory},
	brokerDelay:   {steady, speed, cpu, memory},
	databaseDelay: {speed, steady, cpu, memory},
	latency:       {median, tail, share, first, recovery},
	slotLoss:      {resumed, streamsAgain},
	verification:  {verifySpeed, speed, verifyMemory},
	pruning:       {pruneSpeed, speed, commitTail, commitTailAlone},
	sustainedRate: {secondHalf, speed, duration, cpu, memory},
	databaseCost:  {serverLoad, statements, walRate, memory},
	busyDatabase:  {programLoad, backendLoad, walsenderLoad, progressVersions, median, tail, transactionRate},
	bulkJob:       {highestLatency, spilled},
	tenants:       {serverLoad, statements, walRate, median, ready, memory, prunerPass},
	largeOutboxes: {buffers, kafkaBytes, duration, pause, memory},
	scaling:       {combinedCPU, serverCPU, relayCPU, brokerCPU, speed, capacity, memory},
}

// alsoWithRange are the metrics besides a section's main one whose range is printed, because the README quotes them.
var alsoWithRange = map[section]metric{sustainedRate: memory, busyDatabase: median, latency: share}

func sectionList() string {
	var names []string
	for _, s := range slices.Sorted(maps.Keys(columns)) {
		names = append(names, string(s))
	}
	return strings.Join(names, ", ")
}

// size says which runs include a comparison.
type size int

const (
	short  size = iota // all
	normal             // all but -quick
	extra              // like normal, but measured after those, so -time.limit cuts it off first
	long               // only -full
)

// comparison is one workload. Its title is unique, and identifies its published results.
type comparison struct {
	section section
	size    size
	title   string
	run     func(context.Context, *lab, repetitions) (*board, error)
	goals   []goal
	quoted  bool // the README compares the relay with Debezium on this workload
}

func inReadme(c comparison) comparison {
	c.quoted = true
	return c
}

// quotedRounds is the fewest runs of each program behind a comparison in the README, because Debezium's results vary widely.
const quotedRounds = 3

func (o *options) repetitionsOf(c comparison) repetitions {
	fewest := 1
	if c.quoted && o.write && o.debezium {
		fewest = quotedRounds
	}
	return repetitions{rounds: max(o.rounds, fewest), referenceRounds: max(o.referenceRounds, fewest)}
}

func (c comparison) measure(ctx context.Context, l *lab) (*board, error) {
	l.say("%s", c.title)
	b, err := c.run(ctx, l, l.repetitionsOf(c))
	if b != nil {
		b.goals = c.goals
	}
	return b, err
}

// selector returns the flag that selects only this comparison.
func (c comparison) selector() string {
	return "-shapes " + shell.Quote("^"+regexp.QuoteMeta(c.title)+"$")
}

func drained(in section, size size, title string, s shape, goals ...goal) comparison {
	run := func(ctx context.Context, l *lab, reps repetitions) (*board, error) { return l.drain(ctx, s, reps) }
	return comparison{section: in, size: size, title: title, run: run, goals: append(goals, memoryGoal)}
}

func streamed(size size, title string, s shape, goals ...goal) comparison {
	return drained(backlogs, size, title, s, append(goals, faster(nameRelay, nameBoth, 1), faster(nameRelay, nameBaseline, 1))...)
}

// tableRead sends the rows of the table instead of those in the slot, from a database on another continent.
func tableRead(title string, args ...string) comparison {
	who := func(l *lab) []contender {
		relay := contender{name: nameRelay, ends: true, start: startRelay(l.relay, args...)}
		list := []contender{relay}
		for _, c := range l.withBaseline(relay, args...) {
			list = append(list, c.databaseAt(overseas))
		}
		return list
	}
	c := drained(databaseDelay, long, title, shape{rows: 2_000_000, perTxn: 1000, stride: 1, who: who})
	distant := delayed(nameRelay, overseas)
	const rowsInFlight = 32 // megabytes, which only a distant database needs
	c.goals = []goal{
		faster(distant, delayed(nameBaseline, overseas), 1),
		atMost(nameRelay, memory, memoryGoal.limit), atMost(distant, memory, memoryGoal.limit+rowsInFlight),
	}
	return c
}

func live(size size, rate int, who func(*lab) []contender, goals ...goal) comparison {
	run := func(ctx context.Context, l *lab, reps repetitions) (*board, error) {
		return l.flow(ctx, rate, who(l), reps)
	}
	return comparison{section: latency, size: size, title: thousands(float64(rate)) + " events/s", run: run, goals: append(goals, liveGoals...)}
}

func steadily(in section, size size, title string, w workload, goals ...goal) comparison {
	run := func(ctx context.Context, l *lab, reps repetitions) (*board, error) { return l.cost(ctx, w, reps) }
	return comparison{section: in, size: size, title: title, run: run, goals: goals}
}

func gapped(size size, n int) comparison {
	run := func(ctx context.Context, l *lab, reps repetitions) (*board, error) { return l.gaps(ctx, n, reps) }
	title := "up to " + thousands(float64(n)) + " open gaps"
	return comparison{section: gaps, size: size, title: title, run: run, goals: []goal{gapGoal, memoryGoal}}
}

func verified(size size, title string, s shape, goals ...goal) comparison {
	run := func(ctx context.Context, l *lab, reps repetitions) (*board, error) {
		return l.verify(ctx, s, size, reps)
	}
	return comparison{section: verification, size: size, title: title, run: run, goals: append(goals, atMost(nameRelay, verifyMemory, 256))}
}

// catalog lists all comparisons, in the order of the published page.
func catalog() []comparison {
	pollingGoals := []goal{faster(namePolling, nameLeases, 3), faster(namePolling, nameBaseline, 1)}
	return []comparison{
		streamed(short, "1 row per transaction",
			shape{rows: 200_000, perTxn: 1, close: true, who: (*lab).everybody}, faster(nameRelay, nameReceive, 1.8)),
		streamed(long, "1 row per transaction, Unix socket",
			shape{rows: 100_000, perTxn: 1, socket: true, who: (*lab).readers}),
		streamed(long, "1 row per transaction, TLS",
			shape{rows: 100_000, perTxn: 1, tls: true, who: (*lab).readers}),
		streamed(long, "10 rows per transaction",
			shape{rows: 300_000, perTxn: 10, who: (*lab).usual}),
		streamed(short, "100 rows per transaction",
			shape{rows: 300_000, perTxn: 100, close: true, who: (*lab).usual}, faster(nameRelay, nameReceive, 0.85)),
		streamed(normal, "one transaction",
			shape{rows: 250_000, perTxn: 250_000, who: (*lab).usual}, faster(nameRelay, nameReceive, 0.95)),
		streamed(long, "100 rows per transaction, 50 topics",
			shape{rows: 250_000, perTxn: 100, topics: 50, who: (*lab).usual}),
		streamed(long, "100 rows per transaction, 1,000 topics of one partition",
			shape{rows: 500_000, perTxn: 100, topics: 1000, partitions: 1, who: (*lab).relays}),
		streamed(normal, "100 rows of 3 kB per transaction",
			shape{rows: 60_000, perTxn: 100, payload: 3_000, who: (*lab).usual}),
		streamed(long, "10 rows of 100 kB per transaction",
			shape{rows: 2_000, perTxn: 10, payload: 100_000, who: (*lab).usual}),

		inReadme(drained(sustainedRate, extra, "long backlog",
			shape{rows: 2_000_000, perTxn: 1, timeout: 5 * time.Minute, who: (*lab).relayAndDebezium})),

		drained(polled, short, "polling",
			shape{rows: 300_000, perTxn: 100, close: true, who: (*lab).pollers}, pollingGoals...),
		drained(polled, long, "polling beside an open transaction",
			shape{rows: 300_000, perTxn: 100, held: true, who: (*lab).pollers}, pollingGoals...),
		gapped(long, 100_000),
		gapped(long, 1_000_000),

		drained(features, normal, "options, 10 rows per transaction",
			shape{rows: 300_000, perTxn: 10, close: true, who: (*lab).features},
			faster(nameRelay, nameNoRecovery, 0.95), faster(nameTransactional, nameRelay, 0.85), faster(nameAvro, nameRelay, 0.95),
			faster(nameLinger, nameRelay, 0.95),
			faster(nameRelay, nameBaseline, 1), relative(nameRelay, nameBaseline, memory, 1)),
		drained(features, long, "four headers per event",
			shape{rows: 300_000, perTxn: 10, headers: true, close: true, who: (*lab).withHeaders}, faster(nameHeaders, nameRelay, 0.85)),

		drained(brokerDelay, long, "distant broker",
			shape{rows: 60_000, perTxn: 100, payload: 3_000, partitions: 6, who: (*lab).distantBroker},
			faster(delayed(nameRelay, far), nameRelay, 0.7)),
		drained(databaseDelay, normal, "distant database, replication",
			shape{rows: 200_000, perTxn: 100, who: distantDatabase((*lab).streaming, "-slot.recover")}, distantDatabaseGoals(nameRelay)...),
		drained(databaseDelay, normal, "distant database, polling",
			shape{rows: 200_000, perTxn: 100, who: distantDatabase((*lab).polling, pollingArgs...)}, distantDatabaseGoals(namePolling)...),
		drained(databaseDelay, normal, "distant database, many polled rows", // so that startup hardly counts
			shape{rows: 1_000_000, perTxn: 1000, stride: 1, who: (*lab).pollerNearAndFar}, faster(delayed(namePolling, far), namePolling, 0.5)),
		tableRead("distant database, snapshot", "-snapshot.mode", "always"),
		tableRead("distant database, resend", "-resend", "true", "-resend.confirm"),

		live(long, 50, (*lab).liveQuiet, sameLatencyGoal),
		inReadme(live(short, 500, (*lab).liveEverybody,
			atMost(nameTransactional, median, 15), sameLatencyGoal,
			relative(nameLinger, nameDebezium, share, 0.5), lingerLatencyGoal)),
		live(long, 2000, (*lab).live),
		live(extra, 5000, (*lab).liveBusy),

		inReadme(steadily(databaseCost, short, "one table at 500 events/s", workload{tables: 1, active: 1, rate: 500, who: (*lab).payers},
			relative(nameRelay, nameNoRecovery, serverLoad, 1.2), relative(namePolling, nameNoRecovery, serverLoad, 1.4), atMost(namePolling, median, 20),
			relative(nameRelay, nameBaseline, serverLoad, 1.15), relative(nameNoRecovery, renamed(nameNoRecovery, nameBaseline), serverLoad, 1.15))),
		steadily(databaseCost, normal, "one idle table", workload{tables: 1, who: (*lab).idlers},
			append(noCostlierGoals(), atMost(nameEmbedded, memory, 100))...),
		inReadme(comparison{section: busyDatabase, size: short, title: "1% events", run: measureBusyDatabase, goals: busyDatabaseGoals}),
		steadily(tenants, long, "300 idle tables", workload{tables: 300, who: (*lab).idleTenants}, idleTenantGoals()...),
		steadily(tenants, normal, "tenants, 1% active", workload{tables: 1000, active: 10, rate: 100, prunes: true, who: (*lab).busyTenants},
			busyTenantGoals()...),

		{section: slotLoss, size: normal, title: "slot lost in an outage", run: loseSlot, goals: []goal{atMost(nameRelay, resumed, 5)}},
		verified(long, "verify, small table", shape{rows: 1_000_000, perTxn: 100, stride: 1}, verifyGoal),
		verified(long, "verify, large table, 30 B rows", shape{rows: 10_000_000, perTxn: 1000, payload: 30, stride: 1}),

		pruned("pruning, 300 B rows", shape{rows: 500_000, perTxn: 100, stride: 1}),
		pruned("pruning, 1.5 kB rows", shape{rows: 200_000, perTxn: 100, payload: 1_500, stride: 1}),

		largeComparison("large outbox", largestOutbox/10),
		largeComparison("large outbox, ten times the rows", largestOutbox),

		{section: bulkJob, size: normal, title: "bulk job", run: measureBulkJob},

		scaledOut("separate servers", layout{servers: mostRelays, tables: 1, rows: 100_000, needs: forRecovery},
			relative(relaysName(mostRelays), relaysName(1), combinedCPU, 1.2)),
		scaledOut("split tables, streaming", layout{servers: 1, tables: mostRelays, rows: 200_000, needs: forRecovery}),
		scaledOut("split tables, polling", layout{servers: 1, tables: mostRelays, rows: 400_000, needs: forPolling}),
	}
}
