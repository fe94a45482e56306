// Package printed reads the advice that the programs print, for tests that follow it. It sees only the text, as an operator
// does, and fails on a command that it does not understand, so that no test skips a step without noticing.
//
// It reads errors, with or without numbered steps, and the text of -check, -setup and -verify.
package printed

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Kind says how an operator uses a command.
type Kind string

// The kinds.
const (
	Statement    Kind = "SQL"
	StartOptions Kind = "options"                   // flags for the relay's next start
	AuditOptions Kind = "options of an audit"       // flags for a command beside the relay
	MapEntries   Kind = "entries of Config.Options" // for an embedded relay
	ConfigLine   Kind = "line of a configuration file"
	Shell        Kind = "shell command"
)

const sqlKeyword = `(ALTER|ANALYZE|BEGIN|COMMENT|COMMIT|CREATE|DELETE|DO|DROP|GRANT|INSERT|REINDEX|REVOKE|SELECT|SET|UPDATE|VACUUM)\b`

// syntaxes is searched in order.
var syntaxes = []struct {
	kind    Kind
	pattern *regexp.Regexp
}{
	{Statement, regexp.MustCompile(`^` + sqlKeyword + `.*;$`)},
	{AuditOptions, regexp.MustCompile(`^-verify `)},
	{StartOptions, regexp.MustCompile(`^-[a-z]`)},
	{MapEntries, regexp.MustCompile(`^"[a-z.]+": "`)},
	{ConfigLine, regexp.MustCompile(`^[a-z.]+=`)},
	{Shell, regexp.MustCompile(`^(` + regexp.QuoteMeta(AsAdministrator) + `)?(outbox-relay|outbox-pruner|kafka-[a-z]+\.sh) -`)},
}

// AsAdministrator precedes a command that needs the administrator's connection string.
const AsAdministrator = `OUTBOX_RELAY_SETUP_URL="$ADMIN_URL" `

// RunsRelay reports whether a repair is a shell command that runs the relay's binary.
func RunsRelay(repair string) bool {
	return strings.HasPrefix(strings.TrimPrefix(repair, AsAdministrator), "outbox-relay ")
}

// Command is a line for the operator to copy.
type Command struct {
	Kind Kind
	Text string
}

// Step is a line of prose with the commands below it.
type Step struct {
	Number   int // 0 if it has none
	Text     string
	Commands []Command
}

// Message is the advice of one or more errors.
type Message struct {
	Steps        []Step // the lines that have a number or a command
	Alternatives []Step // the lines between the last numbered step and the link
}

var (
	numbered = regexp.MustCompile(`^(\d+)\. (.*)`)
	// inlineRepair is how -check prints a single repair into a pipe.
	inlineRepair = regexp.MustCompile(`(?m); repair: (.*?)(?:(;) then .*)?$`)
)

const linkPrefix = "Other cases: "

// Parse splits a text into its steps.
func Parse(text string) (message Message, _ error) {
	lines, err := splitLines(inlineRepair.ReplaceAllString(text, ":\n\t$1$2"))
	if err != nil {
		return Message{}, fmt.Errorf("%w, in:\n%s", err, text)
	}
	last := 0 // the number of the current procedure's latest step
	for _, line := range lines {
		switch {
		case line.Number > 1 && line.Number != last+1:
			return Message{}, fmt.Errorf("step %d follows step %d in:\n%s", line.Number, last, text)
		case strings.HasPrefix(line.Text, linkPrefix):
			last = 0
		case line.Number == 0 && last > 0:
			message.Alternatives = append(message.Alternatives, line)
		case line.Number > 0 || len(line.Commands) > 0:
			message.Steps, last = append(message.Steps, line), line.Number
		}
	}
	return message, nil
}

// splitLines returns each line of prose with its commands. A command begins with a tab, after any indentation.
func splitLines(text string) (lines []Step, _ error) {
	for line := range strings.Lines(text) {
		content := strings.TrimSpace(line)
		if !strings.HasPrefix(strings.TrimLeft(line, " "), "\t") {
			step := Step{Text: content}
			if match := numbered.FindStringSubmatch(content); match != nil {
				step.Number, _ = strconv.Atoi(match[1]) // it consists of digits
				step.Text = match[2]
			}
			lines = append(lines, step)
			continue
		}
		command, known := classify(content)
		if !known || len(lines) == 0 {
			return nil, fmt.Errorf("the command %q is not understood", content)
		}
		step := &lines[len(lines)-1]
		step.Commands = append(step.Commands, command)
	}
	return lines, nil
}

func classify(line string) (_ Command, known bool) {
	for _, syntax := range syntaxes {
		if !syntax.pattern.MatchString(line) {
			continue
		}
		if syntax.kind != Statement {
			line = strings.TrimSuffix(line, ";") // which separates an inline repair from what follows
		}
		return Command{Kind: syntax.kind, Text: line}, true
	}
	return Command{}, false
}

// All returns the step's commands of one kind.
func (s Step) All(kind Kind) (commands []string) {
	for _, command := range s.Commands {
		if command.Kind == kind {
			commands = append(commands, command.Text)
		}
	}
	return commands
}

// All returns the commands of one kind from all steps, but none from an alternative.
func (m Message) All(kind Kind) (commands []string) {
	for _, step := range m.Steps {
		commands = append(commands, step.All(kind)...)
	}
	return commands
}

// Choose returns the first step or alternative that has commands, and whose prose contains a phrase.
func (m Message) Choose(phrase string) (_ Step, found bool) {
	for _, step := range slices.Concat(m.Steps, m.Alternatives) {
		if len(step.Commands) > 0 && strings.Contains(step.Text, phrase) {
			return step, true
		}
	}
	return Step{}, false
}
