package beginnings

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// Draw returns the plan of a seed.
func Draw(seed uint64) Plan {
	d := &drawing{plan: Plan{Seed: seed}}
	// Each part has its own random stream, so that a change to one part leaves the others of a recorded seed as they were.
	parts := []func(){d.options, d.setup, d.firstStart, d.laterStarts, d.slot, d.kafka, d.writes, d.openTransactions, d.join, d.neighbors}
	for stream, part := range parts {
		d.random = rand.New(rand.NewPCG(seed, uint64(stream)))
		part()
	}
	slices.SortStableFunc(d.steps, func(a, b timedStep) int { return cmp.Compare(a.at, b.at) })
	for _, step := range d.steps {
		d.plan.Steps = append(d.plan.Steps, step.Step)
	}
	return d.plan
}

// moment orders the steps of a plan, and has no unit. Steps of the same moment keep the order in which they were added.
type moment float64

const (
	start moment = 0
	end   moment = 1
)

type timedStep struct {
	Step
	at moment
}

// drawing is a plan in the making. Each part places its steps on one time line, which interleaves the parts.
type drawing struct {
	plan   Plan
	random *rand.Rand
	steps  []timedStep

	setUpAt  moment
	relayAt  moment // of the first relay's start
	writable moment // from when the application writes

	overlaps   bool // see overlap
	seemsEmpty bool // see hideFirstRow
}

// manyRanges exceeds the number of unused ranges of positions that a progress row remembers.
const manyRanges = 300

func (d *drawing) chance(percent int) bool { return d.random.IntN(100) < percent }

func (d *drawing) between(from, to moment) moment { return from + moment(d.random.Float64())*(to-from) }

// oneOf draws a value. One that is listed twice is twice as likely.
func oneOf[T any](d *drawing, values ...T) T { return values[d.random.IntN(len(values))] }

func (d *drawing) add(at moment, steps ...Step) {
	for _, step := range steps {
		d.steps = append(d.steps, timedStep{Step: step, at: at})
	}
}

// paced returns a step that the next one sometimes races with.
func (d *drawing) paced(action Action) Step {
	return Step{Action: action, Pace: oneOf(d, Settle, Settle, Hurry)}
}

// running is the moment from which a relay can work.
func (d *drawing) running() moment { return max(d.setUpAt, d.relayAt) }

// unsupportedModes are those that the relay rejects as a configuration error.
var unsupportedModes = map[Source][]SnapshotMode{
	Recovering: {WhenNeeded},
	Polling:    {InitialOnly, Always},
}

func (d *drawing) options() {
	p := &d.plan
	p.Source = oneOf(d, Recovering, Recovering, Recovering, Streaming, Streaming, Polling)
	p.Layout = oneOf(d, Created, Created, Plain, Plain, Positioned, Partitioned)
	p.TwoTables = d.chance(20)
	p.Snapshot = oneOf(d, Unset, Unset, Unset, Unset, Unset, Unset, Initial, Initial, NoData, InitialOnly, Always, WhenNeeded)
	if slices.Contains(unsupportedModes[p.Source], p.Snapshot) {
		p.Snapshot = Initial
	}
	p.Answer = oneOf(d, Send, Send, Send, Skip)
	p.ExactlyOnce = d.chance(35)
	p.Pooler = d.chance(10)
	p.Deletes = d.chance(55) && p.Source != Polling // the manual rules that out
	p.Trickle = d.chance(30)
	d.overlaps = d.chance(25) && p.Source == Recovering
	d.seemsEmpty = d.chance(35) && p.Source == Streaming && p.Snapshot == Unset
}

func (d *drawing) setup() {
	d.plan.Migration = d.chance(25)
	d.setUpAt = d.between(0.05, 0.4)
	if d.chance(12) && !d.plan.Migration {
		d.add(d.setUpAt, d.interruption(false))
	}
	d.add(d.setUpAt, d.paced(SetUp))
}

func (d *drawing) firstStart() {
	switch {
	case d.overlaps:
		d.relayAt = d.between(d.setUpAt, 0.55)
		d.overlap()
	case d.seemsEmpty:
		d.relayAt = d.between(d.setUpAt, 0.55)
		d.hideFirstRow()
	default:
		d.relayAt = d.between(0.3, 0.55)
		if d.chance(65) {
			d.add(d.running(), d.interruption(d.chance(45) && d.plan.Source != Polling))
		}
		d.add(d.relayAt, d.paced(StartRelay))
	}
}

// hideFirstRow lets the outbox's first row commit while PostgreSQL creates the slot. Neither the slot nor an earlier look
// at the table has that row.
func (d *drawing) hideFirstRow() {
	d.add(d.relayAt,
		Step{Action: Begin, Writes: Writes{Table: oneOf(d, d.plan.Tables()...), Pattern: Keep, Count: 1}},
		d.interruption(d.chance(70)),
		Step{Action: StartRelay, Pace: Settle},
		d.paced(Commit))
}

// overlap prolongs the time in which a first start has its slot and still polls, and fills it with writes. Independent
// draws would hardly ever do that. One transaction delays the change to the stream, and a second one can outlast it.
func (d *drawing) overlap() {
	one := Writes{Table: First, Pattern: Keep, Count: 1}
	many := Writes{Table: First, Pattern: KeepAndRollBack, Count: manyRanges}
	if d.plan.Deletes {
		many.Pattern = oneOf(d, KeepAndDelete, KeepAndDelete, KeepAndDelete, MixInOneKey)
	}
	steps := []Step{{Action: Lock, Writes: one}, {Action: StartRelay, Pace: Settle}}
	outlasts := d.chance(65)
	if outlasts {
		steps = append(steps, Step{Action: Begin, Writes: one})
	}
	steps = append(steps, Step{Action: Write, Writes: many, Pace: Settle})
	if d.chance(35) {
		steps = append(steps, d.interruption(false))
	}
	steps = append(steps, Step{Action: Commit, Pace: Settle})
	if outlasts {
		steps = append(steps, Step{Action: oneOf(d, RollBack, RollBack, Commit), Pace: Idle})
	}
	if d.chance(65) {
		steps = append(steps, Step{Action: StopRelays}, d.paced(ResumeRelays))
	}
	d.add(d.relayAt, steps...)
}

func (d *drawing) laterStarts() {
	for range oneOf(d, 0, 0, 1, 2) {
		d.add(oneOf(d, d.relayAt, d.between(d.relayAt, end)), d.paced(StartRelay))
	}
	for range oneOf(d, 0, 1, 1, 2) {
		d.add(d.between(d.running(), end), d.interruption(false))
	}
	if d.chance(20) {
		stop := d.between(d.running(), end)
		d.add(stop, Step{Action: StopRelays})
		d.add(d.between(stop, end), d.paced(ResumeRelays))
	}
}

func (d *drawing) interruption(atSlot bool) Step {
	interruption := Interruption{
		AtSlot: atSlot,
		Fault:  oneOf(d, Kill, Kill, Kill, Cut, Cut, Terminate, RestartPostgres, CrashPostgres, Delay),
	}
	if !atSlot {
		interruption.After = oneOf(d, 0, 0, 1, 1, 2, 3, 4, 5, 6)
	}
	if d.chance(60) {
		interruption.Writes = d.someWrites(oneOf(d, d.plan.Tables()...))
	}
	return Step{Action: Arm, Interruption: interruption}
}

// slot lets a script create the slot. Before the setup, that needs a table for the script's publication.
func (d *drawing) slot() {
	if !d.chance(25) || d.plan.Source == Polling || d.overlaps || d.seemsEmpty {
		return
	}
	at := d.between(d.setUpAt, d.running())
	if d.plan.Layout != Created && d.chance(50) {
		at = d.between(start, d.setUpAt)
		d.plan.AllTables = d.chance(35)
	}
	d.add(at, Step{Action: CreateSlot})
}

func (d *drawing) kafka() {
	d.plan.Topics = oneOf(d, ByHand, ByHand, ByBrokers, ByRelay)
	if d.overlaps && d.chance(50) {
		d.plan.Topics = ByHand
	}
	at := start
	if d.chance(35) && !d.overlaps {
		at = d.between(d.relayAt, end)
	}
	d.add(at, d.paced(StartKafka))
	if d.plan.Topics != ByHand {
		return
	}
	if d.chance(35) && !d.overlaps {
		at = d.between(at, end)
	}
	d.add(at, d.paced(CreateFirstTopic))
	if d.chance(60) || d.overlaps {
		at = d.between(max(at, d.running()), end)
	}
	d.add(at, d.paced(CreateAllTopics))
}

func (d *drawing) someWrites(table Table) Writes {
	writes := Writes{Table: table, Pattern: oneOf(d, Keep, Keep, KeepAndRollBack), Count: 1 + d.random.IntN(4)}
	if d.plan.Deletes {
		writes.Pattern = oneOf(d, Keep, Keep, Delete, KeepAndRollBack, KeepAndDelete, MixInOneKey)
	}
	if (writes.Pattern == KeepAndRollBack || writes.Pattern == KeepAndDelete) && d.chance(35) {
		writes.Count = manyRanges
	}
	return writes
}

// writes leaves the outbox empty until the setup or the first start in some rounds, because nobody must be asked there.
func (d *drawing) writes() {
	d.writable = oneOf(d, start, d.setUpAt, d.running())
	if d.plan.Layout == Created || d.overlaps {
		d.writable = max(d.writable, d.setUpAt)
	}
	if d.seemsEmpty {
		d.writable = d.relayAt
	}
	write := func(from, to moment) {
		step := d.paced(Write)
		step.Writes = d.someWrites(oneOf(d, d.plan.Tables()...))
		d.add(d.between(from, to), step)
	}
	if d.writable < d.setUpAt {
		write(start, d.setUpAt/2)
	}
	if d.writable < d.relayAt {
		write(max(d.writable, min(d.setUpAt, d.relayAt)), d.relayAt)
	}
	for range 2 + d.random.IntN(3) {
		write(d.writable, end)
	}
}

// openTransactions mostly keeps a transaction open across the first start, where PostgreSQL creates the slot.
func (d *drawing) openTransactions() {
	if d.overlaps || d.seemsEmpty {
		return
	}
	for range oneOf(d, 0, 0, 1, 1, 2) {
		earliest := start
		if d.plan.Layout == Created {
			earliest = d.setUpAt
		}
		at := oneOf(d, d.between(d.setUpAt, d.running()), d.between(d.setUpAt, d.running()), d.between(earliest, end))
		begin := Step{Action: oneOf(d, Begin, Begin, Begin, Lock), Writes: Writes{Table: oneOf(d, d.plan.Tables()...), Pattern: Keep, Count: 1}}
		if d.chance(25) && d.plan.Deletes {
			begin.Writes.Pattern = Delete
		}
		d.add(at, begin)
		d.add(d.between(max(at, d.running()), end), d.paced(oneOf(d, Commit, Commit, RollBack)))
	}
}

func (d *drawing) join() {
	if !d.chance(30) {
		return
	}
	join := &Join{Layout: oneOf(d, Plain, Plain, Positioned, Partitioned), Listed: d.chance(35)}
	d.plan.Join = join
	created := d.between(d.running(), end)
	setUp := d.between(created, end)
	d.add(created, Step{Action: CreateJoiningTable})
	// A slot recovery sends the rows that the table has at its setup, and the manual warns that a recovery misses deleted rows.
	mayHaveRows := d.plan.Source != Recovering || !d.plan.Deletes
	if d.chance(75) && mayHaveRows {
		join.Large = d.chance(20) && join.Layout == Plain && d.plan.Source == Recovering
		step := d.paced(Write)
		step.Writes = d.someWrites(Joining)
		d.add(created, step)
	}
	if d.chance(30) && d.plan.Source != Polling {
		published := d.between(created, setUp)
		d.add(published, Step{Action: PublishJoiningTable})
		step := d.paced(Write)
		step.Writes = d.someWrites(Joining)
		if mayHaveRows {
			d.add(d.between(published, setUp), step)
		}
	}
	if d.chance(30) {
		d.add(setUp, d.interruption(false))
	}
	d.add(setUp, d.paced(SetUpJoiningTable))
	d.add(d.between(setUp, end), Step{Action: Write, Writes: d.someWrites(Joining)})
	if d.chance(25) && mayHaveRows {
		d.add(d.between(created, setUp), Step{Action: Begin, Writes: Writes{Table: Joining, Pattern: Keep, Count: 1}})
		d.add(d.between(setUp, end), d.paced(Commit))
	}
}

func (d *drawing) neighbors() {
	if d.chance(15) {
		d.add(d.between(d.setUpAt, end), Step{Action: StartPruner})
	}
	if d.chance(10) && d.plan.Source != Polling {
		d.add(d.between(d.running(), end),
			Step{Action: StopRelays},
			Step{Action: PublishAllTables},
			Step{Action: Write, Writes: d.someWrites(First)},
			d.paced(ResumeRelays))
	}
	if d.chance(15) {
		d.add(d.between(d.setUpAt, d.running()+0.1), Step{Action: Check})
	}
}
