// Package report is the result of -check, in the same formats for the relay and the pruner.
package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// Report is what a check has found.
type Report struct {
	// ExitCode is that of a start: 0 if there is no error, 1 if trying again may help, 2 if the
	// configuration of relay, server or cluster must change, 3 if a person must decide.
	ExitCode int       `json:"exit_code"`
	Checks   []Finding `json:"checks"` // in the order in which a start depends on them
}

// Level says how a finding matters.
type Level string

// The levels.
const (
	OK      Level = "ok"
	Warning Level = "warning" // a start would succeed
	Error   Level = "error"   // a start would fail, or send nothing
)

// Finding is the result of one check.
type Finding struct {
	Check   string `json:"check"` // postgresql.slot
	Level   Level  `json:"level"`
	Message string `json:"message"`
	Repair  string `json:"repair,omitempty"` // SQL, a command or an option that mends it
	Then    string `json:"then,omitempty"`   // what must follow, for instance a restart
	Code    int    `json:"exit_code"`        // that a start would end with, or keep trying with (1); 0 unless an error

	Err   error            `json:"-"` // that it reports, or nil
	Setup *repair.Setup    `json:"-"` // Repair is a -setup command
	Step  repair.SetupStep `json:"-"` // of -setup, which includes Repair
	SQL   SQLParts         `json:"-"`
}

// SQLParts says which parts of a finding are SQL.
type SQLParts int

// The parts.
const (
	NoSQL SQLParts = iota
	RepairOnly
	RepairAndThen // two statements that cannot be sent as one query
)

// RepairedByStart reports that the repair is the relay's usual command line.
func (f Finding) RepairedByStart() bool { return errors.As(f.Err, new(*repair.ByStart)) }

// pasteable returns the finding with all of its SQL in Repair, and with the final semicolon without which psql keeps waiting.
func (f Finding) pasteable() Finding {
	if f.RepairedByStart() { // its message says so, and there is nothing to paste
		f.Repair = ""
	}
	if f.SQL == RepairAndThen {
		f.Repair, f.Then = f.Repair+";\n"+f.Then, ""
	}
	if f.SQL != NoSQL {
		f.Repair = strings.TrimSuffix(f.Repair, ";") + ";"
	}
	return f
}

// Failure returns the finding for an error. If its repair is -setup, the caller must add the command line.
func Failure(check string, err error, code int) Finding {
	advice := repair.Explain(err)
	f := Finding{
		Check: check, Level: Error, Message: advice.Cause, Repair: advice.Repair, Then: advice.Then, Code: code,
		Err: err, Setup: advice.Setup, Step: advice.Step,
	}
	if advice.IsSQL {
		f.SQL = RepairOnly
	}
	return f
}

// Text writes one line for each finding. Only the steps of a procedure follow on indented lines.
func (r *Report) Text(w io.Writer) error { return r.write(w, Finding.line) }

// Terminal is Text for a reader: each repair stands on its own lines, ready to copy.
func (r *Report) Terminal(w io.Writer) error { return r.write(w, Finding.block) }

func (r *Report) write(w io.Writer, format func(Finding) string) error {
	for _, f := range r.Checks {
		text, isProcedure := f.procedure()
		if !isProcedure {
			text = format(f.pasteable())
		}
		if _, err := fmt.Fprintln(w, text); err != nil {
			return err
		}
	}
	return nil
}

func (f Finding) line() string {
	line := f.headline()
	if f.Repair != "" {
		line += "; repair: " + strings.NewReplacer(";\n", "; ", "\n", "; ").Replace(f.Repair)
	}
	if f.Then != "" {
		line = strings.TrimSuffix(line, ";") + "; then " + f.Then
	}
	return line
}

func (f Finding) block() string {
	const indent = "\n             "
	text := f.headline()
	if f.Repair != "" {
		text += "; repair:" + indent + strings.ReplaceAll(f.Repair, "\n", indent)
	}
	if f.Then != "" {
		text += "\n         then:" + indent + f.Then
	}
	return text
}

// procedure prints the steps of a finding as the log does. The headline keeps what the check has added to the message.
func (f Finding) procedure() (text string, ok bool) {
	if f.Err == nil {
		return "", false
	}
	advice := repair.Explain(f.Err)
	before, after, found := strings.Cut(f.Message, advice.Inline)
	if advice.Procedure == nil || !found {
		return "", false
	}
	if f.Setup != nil { // -setup must run anyway, and includes the statements
		advice.Procedure = advice.Procedure.WithCommand(f.Repair)
	}
	const indent = "\n         "
	f.Message = before + after
	return f.headline() + "." + indent + strings.ReplaceAll(advice.Procedure.Instructions(), "\n", indent), true
}

func (f *Finding) headline() string {
	return fmt.Sprintf("%-7s  %-22s  %s", f.Level, f.Check, f.Message)
}

// JSON writes the report as one object.
func (r *Report) JSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false) // people read it
	return e.Encode(r)
}
