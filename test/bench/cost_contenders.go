package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// inDefaultModes returns a binary that streams with slot recovery, and one that polls. The contenders' names start with name.
func inDefaultModes(name, binary string) []contender {
	return []contender{
		probed(withDefaultSetup(name, binary)),
		probed(contender{name: renamed(namePolling, name), needs: forPolling, start: startRelay(binary, "-mode", "polling")}),
	}
}

// inEachMode adds a binary that streams without slot recovery.
func inEachMode(name, binary string) []contender {
	return append(inDefaultModes(name, binary), probed(withoutRecovery(renamed(nameNoRecovery, name), binary)))
}

func probed(c contender) contender {
	c.probed = true
	return c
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

// baselineModes returns the other build in each mode, if there is one.
func (l *lab) baselineModes() []contender {
	if l.baseline == "" {
		return nil
	}
	return inEachMode(nameBaseline, l.baseline)
}

func (l *lab) payers() []contender {
	return slices.Concat(inEachMode(nameRelay, l.relay), l.baselineModes(), []contender{{name: nameNoRelay}}, l.defaultDebezium())
}

func (l *lab) idlers() []contender {
	return slices.Concat(inEachMode(nameRelay, l.relay), l.baselineModes(), []contender{{name: nameEmbedded, needs: forRecovery, start: l.startEmbedded}}, l.defaultDebezium())
}

func (l *lab) idleTenants() []contender {
	return slices.Concat(inEachMode(nameRelay, l.relay), withTables(1, inDefaultModes(nameRelay, l.relay)), l.baselineModes())
}

// noCostlierGoals compare the database's cost with that of the baseline.
func noCostlierGoals() (goals []goal) {
	for _, name := range []string{nameRelay, nameNoRecovery, namePolling} {
		goals = append(goals, relative(name, renamed(name, nameBaseline), serverLoad, 1))
	}
	return goals
}

const fewTenants, manyTenants = 100, 1000

func (l *lab) busyTenants() []contender {
	relays := inDefaultModes(nameRelay, l.relay)
	return append(withTables(fewTenants, relays), withTables(manyTenants, relays)...)
}

func idleTenantGoals() []goal {
	goals := noCostlierGoals()
	for _, name := range []string{nameRelay, namePolling} {
		goals = append(goals, relative(name, ofTables(name, 1), median, 3))
	}
	return goals
}

func busyTenantGoals() (goals []goal) {
	for _, name := range []string{nameRelay, namePolling} {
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
	const relays = 10
	for i := 1; i < relays; i++ { // the first one is set up
		if err := j.db.setUpRelay(ctx, fmt.Sprintf("%s_%d", j.slot, i)); err != nil {
			return nil, err
		}
	}
	return procs.Start(procs.Config{Path: path, Args: []string{
		"-relays", strconv.Itoa(relays), "-database.url", j.dsn, "-bootstrap.servers", j.bootstrap, "-slot.name", j.slot, "-publication.name", publication, "-topic.prefix", j.prefix,
	}})
}
