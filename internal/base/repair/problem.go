// Package repair describes a problem as a value: its cause, and the SQL, options or command that fix it.
// Logs, /readyz and both -check commands render their text from that value; none of them derives a repair from text.
// A message names options through Option, Setting and Options, which render them for a binary or for an application.
package repair

import "strings"

// Problem is an error with its repair. Its text ends with the repair, so that the log of a stopped relay is enough to act on.
//
// Applications know it as replication.Remedy, so its exported fields must stay.
type Problem struct {
	Err   error    // the cause
	SQL   []string // statements for an administrator, in order and without semicolons
	Then  string   // what must follow them, or ""
	Start string   // options to start with once, as Options.String renders them, or ""

	lines []string // shell commands, options or lines of a file, which the cause introduces
	step  SetupStep
	from  *Procedure // from which the problem was derived, or nil
}

// procedure returns nil unless the problem is printed as a procedure.
func (p *Problem) procedure() *Procedure {
	if p.from != nil && p.from.describes(p) {
		return p.from
	}
	return nil
}

func (p *Problem) Error() string {
	if procedure := p.procedure(); procedure != nil {
		return procedure.Error()
	}
	text, separator := p.Err.Error(), "; "
	if len(p.lines) > 0 {
		text += ":\n\t" + strings.Join(p.lines, "\n\t")
		separator = "\n"
	}
	if len(p.SQL) > 0 {
		text += separator + "run:\n\t" + strings.Join(p.SQL, ";\n\t") + ";"
		separator = "\n"
	}
	if p.Start != "" {
		text += separator + "start once with:\n\t" + p.Start
		separator = "\n"
	}
	if p.Then != "" {
		text += separator + "then " + p.Then
	}
	return text
}

// Unwrap returns the cause.
func (p *Problem) Unwrap() error { return p.Err }

// SQL returns a problem that the statements fix.
func SQL(cause error, statements ...string) error { return &Problem{Err: cause, SQL: statements} }

// Command returns a problem that shell commands, options or lines of a configuration file fix.
// The cause ends with the words that introduce them, such as "; restart with".
func Command(cause error, lines ...string) error {
	return &Problem{Err: cause, lines: lines}
}

// SetupStep is a part of -setup that executes a problem's statements too.
type SetupStep int

// The steps. If -setup must run anyway, -check prints it instead of such statements, some of which would fail after it.
const (
	NotBySetup    SetupStep = iota
	PreparesTable           // grants and the position's index
	Publishes               // creates the publication or adds a table; not with -mode polling
)

// SQLOrSetup returns a problem that either the statements or a step of -setup fix.
func SQLOrSetup(step SetupStep, cause error, statements ...string) error {
	return &Problem{Err: cause, SQL: statements, step: step}
}
