package repair

import "strings"

// Step is an instruction of a Procedure, with its commands.
type Step struct {
	text     string
	commands []string // as they are printed

	sql   []string // for Problem.SQL
	start string   // for Problem.Start

	unsortedSnapshot bool // for AdviseOrder
}

// Do returns a step. Its text introduces the commands, if there are any, which are printed as they are.
func Do(text string, commands ...string) Step { return Step{text: text, commands: commands} }

// Run returns a step that executes statements, which have no semicolons. The lead is a clause such as "To accept the slot".
func Run(lead string, statements ...string) Step {
	step := Step{text: lead + ", run", sql: statements}
	for _, statement := range statements {
		step.commands = append(step.commands, statement+";")
	}
	return step
}

// StartOnce returns a step that starts the relay with additional options. The lead is a clause such as "To create the slot".
func StartOnce(lead string, options Options) Step {
	return Step{
		text: lead + ", start once with", commands: []string{options.String()},
		start: options.String(), unsortedSnapshot: options.takeUnsortedSnapshot(),
	}
}

// String puts each command on a line of its own, after a tab.
func (s Step) String() string {
	if len(s.commands) == 0 {
		return s.text + "."
	}
	return s.text + ":\n\t" + strings.Join(s.commands, "\n\t")
}
