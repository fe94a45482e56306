// Package beginnings draws the beginning of a deployment from a seed: its options, and the order in which the setup, the
// first writes, the slot, Kafka and the relays arrive. The tests in this directory run those plans against the
// programs, and the soak begins its rounds with them.
package beginnings

import (
	"fmt"
	"strings"
)

// Plan is everything that a seed decides. How the processes interleave is up to the machine.
type Plan struct {
	Seed uint64

	Source      Source
	Layout      Layout
	TwoTables   bool
	Migration   bool         // the first setup is the SQL of -print-ddl=migration instead of -setup
	AllTables   bool         // a script that creates the slot before the setup publishes FOR ALL TABLES
	Snapshot    SnapshotMode // in the configuration from the start
	Answer      Answer
	ExactlyOnce bool
	Topics      TopicCreator
	Pooler      bool
	Deletes     bool  // some writers delete their rows
	Trickle     bool  // after the first Write, the application also writes during every wait
	Join        *Join // nil if no table joins

	Steps []Step
}

// Source is how the relays read the outbox.
type Source string

// The sources.
const (
	Polling    Source = "polling"
	Recovering Source = "replication with slot recovery"
	Streaming  Source = "replication without slot recovery"
)

// Layout is the kind of an outbox table. All but Created exist before the setup.
type Layout string

// The layouts.
const (
	Created     Layout = "created by the setup"
	Plain       Layout = "without a position"
	Positioned  Layout = "with a position"
	Partitioned Layout = "partitioned"
)

// SnapshotMode is a value of the option snapshot.mode.
type SnapshotMode string

// The snapshot modes.
const (
	Unset       SnapshotMode = ""
	NoData      SnapshotMode = "no_data"
	Initial     SnapshotMode = "initial"
	InitialOnly SnapshotMode = "initial_only"
	Always      SnapshotMode = "always"
	WhenNeeded  SnapshotMode = "when_needed"
)

// Answer is what the operator chooses when a program asks about existing rows.
type Answer string

// The answers.
const (
	Send Answer = "send"
	Skip Answer = "skip"
)

// TopicCreator is who creates the topics.
type TopicCreator string

// The creators.
const (
	ByHand    TopicCreator = "the operator"
	ByBrokers TopicCreator = "the brokers"
	ByRelay   TopicCreator = "the relay"
)

// Join is a table that the application creates after the first start.
type Join struct {
	Layout Layout
	Large  bool // it gets more rows than the setup would number
	Listed bool // table.include.list names each table, so the relays need a restart; otherwise its pattern matches the table
}

// Action is what a step does.
type Action string

// The actions.
const (
	SetUp            Action = "set up"
	Check            Action = "run -check"
	CreateSlot       Action = "create the slot by hand"
	StartKafka       Action = "start Kafka"
	CreateFirstTopic Action = "create the topic of the kept rows"
	CreateAllTopics  Action = "create the remaining topics"
	StartRelay       Action = "start a relay"
	StopRelays       Action = "stop the relays"
	ResumeRelays     Action = "start the relays again"
	StartPruner      Action = "start the pruner"
	PublishAllTables Action = "let another tool publish all tables"
	Arm              Action = "prepare an interruption"

	Write    Action = "write"
	Begin    Action = "insert in a transaction that stays open"
	Lock     Action = "lock the outbox in a transaction that stays open" // as an INSERT of no rows does; that delays no slot
	Commit   Action = "commit the oldest open transaction"
	RollBack Action = "roll back the oldest open transaction"

	CreateJoiningTable  Action = "create the joining table"
	PublishJoiningTable Action = "publish the joining table by hand"
	SetUpJoiningTable   Action = "set up the joining table"
)

// Step is one action, and the wait that follows it.
type Step struct {
	Action       Action
	Writes       Writes       // of Write, Begin and Lock
	Interruption Interruption // of Arm
	Pace         Pace
}

// Pace is what a round waits for after a step.
type Pace string

// The paces.
const (
	Hurry  Pace = ""       // nothing, so that the next step races with the relays
	Settle Pace = "settle" // the relays have come as far as they can
	Idle   Pace = "idle"   // they have also had time for their periodic work
)

// Table is one of a deployment's outboxes, named by its schema.
type Table string

// The tables.
const (
	First   Table = "public"
	Second  Table = "billing"
	Joining Table = "tenant"
)

// Writes are transactions of the application, each with one event.
type Writes struct {
	Table   Table
	Pattern Pattern
	Count   int // repetitions of the pattern
}

// Pattern is what the application does with its rows. A writer that deletes a row does so in the inserting transaction.
type Pattern string

// The patterns.
const (
	Keep            Pattern = "keep"
	Delete          Pattern = "delete"
	KeepAndRollBack Pattern = "keep and roll back"
	KeepAndDelete   Pattern = "keep and delete"
	MixInOneKey     Pattern = "delete and keep in one key"
)

// Interruption is a fault that follows a durable step of a relay or of -setup, which is any change to the slots, the
// publications or the progress rows. The program has not yet learned that the step succeeded.
type Interruption struct {
	AtSlot bool // the step is the creation of a slot
	After  int  // otherwise, so many steps pass first
	Writes Writes
	Fault  Fault // follows the writes
}

// Fault is what an interruption does.
type Fault string

// The faults.
const (
	Delay           Fault = "delay the response"
	Kill            Fault = "kill the programs"
	Terminate       Fault = "shut the relays down"
	Cut             Fault = "cut the connections"
	RestartPostgres Fault = "restart PostgreSQL"
	CrashPostgres   Fault = "crash PostgreSQL"
)

// Tables returns the outboxes that the first setup finds or creates.
func (p Plan) Tables() []Table {
	if p.TwoTables {
		return []Table{First, Second}
	}
	return []Table{First}
}

// String has the options on its first line, and then a line for each step.
func (p Plan) String() string {
	traits := []string{
		string(p.Source),
		"outbox " + string(p.Layout),
		fmt.Sprintf("snapshot.mode=%q", p.Snapshot),
		"answer: " + string(p.Answer),
		"topics by " + string(p.Topics),
	}
	add := func(applies bool, trait string) {
		if applies {
			traits = append(traits, trait)
		}
	}
	add(p.TwoTables, "two tables")
	add(p.Migration, "migration")
	add(p.AllTables, "a script publishes all tables")
	add(p.ExactlyOnce, "exactly-once")
	add(p.Pooler, "pooler")
	add(p.Trickle, "writes during waits")
	if p.Join != nil {
		traits = append(traits, "joining table "+string(p.Join.Layout))
		add(p.Join.Large, "which is large")
		add(p.Join.Listed, "listed by name")
	}

	lines := []string{fmt.Sprintf("seed %d: %s", p.Seed, strings.Join(traits, ", "))}
	for i, step := range p.Steps {
		lines = append(lines, fmt.Sprintf("%3d. %s", i+1, step))
	}
	return strings.Join(lines, "\n")
}

func (s Step) String() string {
	text := string(s.Action)
	switch s.Action {
	case Write, Begin:
		text += ": " + s.Writes.String()
	case Arm:
		text += ": " + s.Interruption.String()
	}
	if s.Pace != Hurry {
		text += "; " + string(s.Pace)
	}
	return text
}

func (w Writes) String() string { return fmt.Sprintf("%d × %s in %s", w.Count, w.Pattern, w.Table) }

func (i Interruption) String() string {
	text := fmt.Sprintf("at durable step %d", i.After+1)
	if i.AtSlot {
		text = "at the slot's creation"
	}
	if i.Writes.Count > 0 {
		text += ", write " + i.Writes.String()
	}
	return text + ", " + string(i.Fault)
}
