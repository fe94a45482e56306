package main

import (
	"context"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// inEachMode returns a binary with plain replication, with -slot.recover and polling, otherwise with its defaults. The
// contenders' names start with name.
func inEachMode(name, binary string) []contender {
	return []contender{
		{name: name, probed: true, start: startRelay(binary)},
		{name: renamed(nameRecover, name), probed: true, needs: forRecovery, start: startRelay(binary, "-slot.recover")},
		{name: renamed(namePolling, name), probed: true, needs: forPolling, start: startRelay(binary, "-mode", "polling")},
	}
}

func renamed(relay, name string) string { return strings.Replace(relay, nameRelay, name, 1) }

// withTables returns contenders that get another number of tables than their workload has.
func withTables(tables int, contenders []contender) []contender {
	contenders = slices.Clone(contenders)
	for i, c := range contenders {
		contenders[i].name, contenders[i].tables = ofTables(c.name, tables), tables
	}
	return contenders
}

func ofTables(name string, tables int) string {
	if tables == 1 {
		return name + ", one table"
	}
	return name + ", " + thousands(float64(tables)) + " tables"
}

func (l *lab) defaultDebezium() []contender {
	return slices.DeleteFunc(l.debeziums(nil, nil), func(c contender) bool { return c.name != nameDebezium })
}

func (l *lab) payers() []contender {
	relays := inEachMode(nameRelay, l.relay)
	if l.baseline != "" {
		relays = append(relays, inEachMode(nameBaseline, l.baseline)...)
	}
	return slices.Concat(relays, []contender{{name: nameNoRelay}}, l.defaultDebezium())
}

func (l *lab) idlers() []contender {
	return slices.Concat(inEachMode(nameRelay, l.relay), []contender{{name: nameEmbedded, start: l.startEmbedded}}, l.defaultDebezium())
}

// idleTenants leaves out the baseline's plain replication, which never cost much.
func (l *lab) idleTenants() []contender {
	relays := inEachMode(nameRelay, l.relay)
	list := append(relays, withTables(1, relays[1:])...)
	if l.baseline != "" {
		list = append(list, inEachMode(nameBaseline, l.baseline)[1:]...)
	}
	return list
}

const fewTenants, manyTenants = 100, 1000

func (l *lab) busyTenants() []contender {
	relays := inEachMode(nameRelay, l.relay)[1:]
	return append(withTables(fewTenants, relays), withTables(manyTenants, relays)...)
}

func idleTenantGoals() (goals []goal) {
	for _, name := range []string{nameRecover, namePolling} {
		goals = append(goals, relative(name, renamed(name, nameBaseline), serverLoad, 0.125), relative(name, ofTables(name, 1), median, 3))
	}
	return goals
}

func busyTenantGoals() (goals []goal) {
	for _, name := range []string{nameRecover, namePolling} {
		few, many := ofTables(name, fewTenants), ofTables(name, manyTenants)
		goals = append(goals, atMost(many, ready, 10), atMost(many, memory, 100), relative(many, few, serverLoad, 10), relative(many, few, prunerPass, 10))
	}
	return goals
}

// startEmbedded runs a program with ten relays, each with its own slot.
func (l *lab) startEmbedded(ctx context.Context, j job) (*procs.Proc, error) {
	path, err := procs.Build(ctx, "github.com/outbox-relay/outbox-relay/test/bench/embedded", l.dir)
	if err != nil {
		return nil, err
	}
	return procs.Start(procs.Config{Path: path, Args: []string{
		"-relays", "10", "-database.url", j.dsn, "-bootstrap.servers", j.bootstrap, "-slot.name", j.slot, "-publication.name", publication, "-topic.prefix", j.prefix,
	}})
}
