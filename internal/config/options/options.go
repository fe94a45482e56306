// Package options reads a daemon's configuration and promises two things: whatever is wrong with it is reported
// in one go, and every effective value can say where it came from.
//
// Each option is declared once, with its group, default, help and rules. Its value may come from the command line
// (with the syntax of package flag: -x v, -x=v, --x), from the environment (OUTBOX_RELAY_SLOT_NAME for the option
// slot.name of outbox-relay), or from files named by -config. Command line beats environment beats file beats
// default. Package flag itself stops at the first error, so the splitting of arguments is done here.
package options

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
)

// InfoError is what Parse returns when an option asks for something to be printed: help, version, or what was declared by
// Group.Info. The caller lets it answer, and ends.
type InfoError struct {
	Name  string
	Value string // which of several things

	// Mistakes are what is wrong with the other options, which are set nevertheless; nil for nothing.
	Mistakes *MistakesError
	// Malformed is the part of Mistakes that is about unknown options and invalid values in the
	// environment and in name=value files; nil for nothing.
	Malformed *MistakesError

	text    Text
	failure error // returned after the text is printed
}

// Text is what an option prints.
type Text func(ctx context.Context, asked *InfoError) (string, error)

func (e *InfoError) Error() string { return e.Name + " requested" }

// Answer prints to w what was asked for.
func (e *InfoError) Answer(ctx context.Context, w io.Writer) error {
	text, err := e.text(ctx, e)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(w, strings.TrimSuffix(text, "\n")); err != nil {
		return fmt.Errorf("write the output of -%s: %w", e.Name, err)
	}
	return e.failure
}

// Program is what the help tells about the program besides its options.
type Program struct {
	Name    string // as typed; upper-cased it is also the prefix of the environment variables
	Version string
	Summary string // one or two sentences
	// Common are the options that -help shows, in this order; the others are in -help all. None means all.
	Common   []string
	Examples []string // command lines, with what they do in a comment before them
	Footer   string   // the exit codes
}

// Set is all options of one program. Declare them through groups, then call Parse once. It is not safe for
// concurrent use.
type Set struct {
	program Program
	prefix  string
	groups  []*Group
	byName  map[string]*Option
	rules   []rule

	importer Importer

	credentials credentials

	sharing    Sharing
	peerValues map[string]string // by option name
	bothLines  []Assignment      // the lines without the prefix for options that both programs have, from the weakest to the strongest
	peerLines  []peerLine
}

// rule is a condition over several options.
type rule struct {
	check func() error
	names []string
}

// New returns a set that already knows -config, -help and -version.
func New(program Program) *Set {
	s := &Set{
		program: program,
		prefix:  variable(program.Name) + "_",
		byName:  map[string]*Option{},

		peerValues: map[string]string{},
	}
	g := s.Group("This program")
	g.List(new([]string), configName, nil, "`file` of name=value lines, with the names of options or of their variables; can be repeated, and later files take precedence", Path())
	g.Info(helpName, "print the common or all options, or a named one, and exit", s.help, "common", "all")
	s.option(helpName).namesOption = func(name string) bool { return len(s.family(name)) > 0 }
	g.Info("version", "print the version and exit", func(context.Context, *InfoError) (string, error) {
		return fmt.Sprintf("%s %s (%s)", program.Name, program.Version, runtime.Version()), nil
	})
	g.Info("completion", "print a shell completion script and exit", s.completionScript, "bash", "zsh", "fish")
	g.Info("print-man", "print the man page and exit", s.manPage)
	g.Info("print-options", "print all options as Markdown and exit", s.markdownReference)
	return s
}

const (
	configName = "config" // is needed before the others can be read
	helpName   = "help"
)

// Group returns the group with this title, which Usage prints above its options. Groups keep the order in which
// they were first asked for; "This program", which New makes, comes last.
func (s *Set) Group(title string) *Group {
	for _, g := range s.groups {
		if g.title == title {
			return g
		}
	}
	g := &Group{title: title, set: s}
	s.groups = append(s.groups, g)
	return g
}

// Rule adds a condition over several options, tested after all of them are set. It is left out when one of the
// named options has a mistake of its own, so that one typo does not give two reports. An error that begins with an option's
// name and a colon is reported with the place where that was set; errors put together by errors.Join one by one.
func (s *Set) Rule(check func() error, names ...string) {
	s.rules = append(s.rules, rule{check, names})
}

// Parse sets all destinations from args (without the program's name) and env (as os.Environ gives it). The error
// is an *InfoError, or a *MistakesError with everything that is wrong. An environment variable that is empty counts
// as not set, because compose files and manifests often pass empty ones.
func (s *Set) Parse(args, env []string) error {
	line, lineMistakes := s.splitArgs(args)
	return s.parse(line, lineMistakes, env)
}

func (s *Set) parse(line []Assignment, lineMistakes []error, env []string) error {
	s.credentials = credentialsOf(env)
	vars, varMistakes := s.readEnviron(env)
	files := s.readFiles(configPaths(line, vars))
	for _, a := range line {
		s.keepForPeer(peerLine{Assignment: a, exact: true})
	}
	line = s.ownLines(line, false)
	files.out = s.withoutReplaced(files.out, slices.Concat(vars, line))
	imported, fileMistakes := s.importAll(files.foreign, env, files.out, vars, line)

	// The weakest source first, so that a stronger one overwrites it; the report starts with the strongest.
	fileMistakes = append(fileMistakes, s.apply(imported)...)
	ownFileMistakes := append(files.mistakes, s.apply(files.out)...)
	varMistakes = append(varMistakes, s.apply(vars)...)
	lineMistakes = append(lineMistakes, s.apply(line)...)

	mistakes := slices.Concat(lineMistakes, varMistakes, fileMistakes, ownFileMistakes)
	if !files.unread { // what seems to be missing may be in the file that could not be read
		mistakes = append(mistakes, s.missing()...)
	}
	mistakes = append(mistakes, s.broken()...)
	switch info := s.asked(line); {
	case info != nil && len(lineMistakes) > 0 && info.Name == helpName: // The help shows how to fix them.
		info.failure = s.report(lineMistakes)
		return info
	case info != nil && len(lineMistakes) > 0:
		return s.report(lineMistakes)
	case info != nil:
		info.Mistakes, info.Malformed = s.report(mistakes), s.report(slices.Concat(varMistakes, ownFileMistakes))
		return info
	case len(mistakes) > 0:
		return s.report(mistakes)
	}
	return nil
}

// report returns nil if there are no mistakes.
func (s *Set) report(mistakes []error) *MistakesError {
	if len(mistakes) == 0 {
		return nil
	}
	return &MistakesError{Program: s.program.Name, Mistakes: mistakes}
}

// apply stores assignments in order and returns what could not be stored.
func (s *Set) apply(as []Assignment) []error {
	var mistakes []error
	for _, a := range as {
		if a.Lacks != nil {
			s.byName[a.Name].lack(a)
			mistakes = append(mistakes, &MissingError{Name: a.Source.label(a.Name), Why: a.Lacks})
			continue
		}
		if err := s.byName[a.Name].assign(a); err != nil {
			mistakes = append(mistakes, fmt.Errorf("%s: %w", a.Source.label(a.Name), err))
		}
	}
	return mistakes
}

// missing returns a mistake for each required option that has no value.
func (s *Set) missing() []error {
	var mistakes []error
	for o := range s.each() {
		if o.required && !o.wrong && strings.TrimSpace(o.text) == "" {
			o.wrong = true // rules about it would say the same again
			mistakes = append(mistakes, &MissingError{Name: o.name, Variable: s.prefix + variable(o.name)})
		}
	}
	return mistakes
}

// broken returns a mistake for each rule that does not hold.
func (s *Set) broken() []error {
	var mistakes []error
	for _, r := range s.rules {
		if s.anyWrong(r.names) {
			continue
		}
		for _, err := range daemon.Apart(r.check()) {
			err = s.located(err)
			if !slices.ContainsFunc(mistakes, func(earlier error) bool { return earlier.Error() == err.Error() }) {
				mistakes = append(mistakes, err)
			}
		}
	}
	return mistakes
}

// located puts the place before a mistake that begins with the name of an option that was set in a file or the environment.
func (s *Set) located(err error) error {
	name, what, _ := strings.Cut(strings.TrimPrefix(err.Error(), "-"), ": ")
	if o := s.byName[name]; o != nil && (o.source.Kind == File || o.source.Kind == Environment) {
		return fmt.Errorf("%s: %s", o.source.label(name), what)
	}
	return err
}

// anyWrong reports whether one of the named options had a mistake.
func (s *Set) anyWrong(names []string) bool {
	for _, name := range names {
		if s.option(name).wrong {
			return true
		}
	}
	return false
}

// option returns an option that the program itself names. It panics if there is none.
func (s *Set) option(name string) *Option {
	o := s.byName[name]
	if o == nil {
		panic("options: the program names the unknown option " + name)
	}
	return o
}

// each goes through all options in the order of Usage.
func (s *Set) each() func(yield func(*Option) bool) {
	return func(yield func(*Option) bool) {
		for _, g := range s.inOrder() {
			for _, o := range g.options {
				if !yield(o) {
					return
				}
			}
		}
	}
}

// inOrder is the groups with the one that New made at the end.
func (s *Set) inOrder() []*Group {
	return append(append([]*Group{}, s.groups[1:]...), s.groups[0])
}
