package main

import (
	"math/rand/v2"
	"slices"
	"time"
)

// A scenario is an action that shapes its round: it needs certain options, and limits the other faults.
const (
	deadLettersRedriven = "dead-letters-redriven"
	secondRelayDown     = "second-relay-down"
	batchJob            = "batch-job"
	columnAdded         = "column-added-with-option"
)

func scenarioKinds() []*kind {
	return []*kind{
		{name: deadLettersRedriven, uses: []string{"dead letters"}, weight: 4, scenario: true, redrives: true, do: redriveUnderLoad},
		{name: secondRelayDown, uses: []string{"second relay"}, weight: 4, scenario: true, redrives: true, do: stopSecondRelay},
		{name: batchJob, uses: []string{"batch job"}, weight: 1, scenario: true, gentle: true, do: runBatchJob},
		{name: columnAdded, uses: slices.Concat(table, database, relays), weight: 3, scenario: true, do: whileDown(addHeaderColumn)},
	}
}

// scenarioShare says that one round in so many has a scenario.
const scenarioShare = 6

// drawsScenario has its own random stream, so the other rounds do not depend on the list of scenarios.
func drawsScenario(seed uint64) bool {
	const stream = 32
	return !drawsBusy(seed) && rand.New(rand.NewPCG(seed, stream)).IntN(scenarioShare) == 0
}

// drawScenario combines a scenario with faults after which the relays need no operator.
func (p *plan) drawScenario(r *rand.Rand, scenarios, others []*kind) {
	p.length = time.Duration(2000+r.IntN(1500)) * time.Millisecond
	p.addFault(r, scenarios)
	others = where(others, func(k *kind) bool { return !k.halts && !k.tenants })
	switch first := p.faults[0].kind; {
	case first.redrives:
		p.addFault(r, where(scenarios, func(k *kind) bool { return k.redrives }))
	case first.name == batchJob: // an action could explain a slot recovery
		others = where(others, func(k *kind) bool { return !k.action })
	}
	p.drawDeployment(r, others)
	if p.redrives() {
		p.drawRedrives(r)
	}
}

// draws reports whether the round has a fault of that name.
func (p *plan) draws(name string) bool { return p.has(func(k *kind) bool { return k.name == name }) }

// needsCheckpoint reports whether a scenario depends on positions that a streaming relay records only with -slot.recover.
func (p *plan) needsCheckpoint() bool {
	return (p.redrives() || p.draws(batchJob)) && (!p.polling || p.draws(modeSwitched))
}
