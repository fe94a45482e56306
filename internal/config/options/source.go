package options

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// Kind says what kind of place a value came from.
type Kind int

// The places, from the weakest to the strongest.
const (
	Default Kind = iota
	File
	Environment
	Flag
)

// Source says where the value of an option came from.
type Source struct {
	Kind  Kind
	Where string // name of the environment variable, or path of the file
	Line  int    // of the file, from 1; 0 if the format has no lines
	Key   string // what the file calls the option, if it has another name for it
	// Shared marks a line without a prefix in a file that also configures the other program.
	Shared bool
}

// String is default, flag, environment variable NAME, or file:line, with the key behind it if there is one.
func (s Source) String() string {
	switch s.Kind {
	case Flag:
		return "flag"
	case Environment:
		return "environment variable " + s.Where
	case File:
		return strings.TrimSpace(s.position() + " " + s.Key)
	default:
		return "default"
	}
}

// label is how a mistake in the option's value starts.
func (s Source) label(name string) string {
	switch s.Kind {
	case Environment:
		return s.String()
	case File:
		return s.position() + ": " + name
	default:
		return repair.Option(name)
	}
}

func (s Source) position() string {
	if s.Line == 0 {
		return s.Where
	}
	return fmt.Sprintf("%s:%d", s.Where, s.Line)
}

// Setting is the effective value of one option.
type Setting struct {
	Name     string
	Value    string // as it was written, secrets hidden
	Hidden   bool   // a secret is hidden in the value
	Lacks    bool   // the value is a placeholder that could not be resolved, and nothing is hidden in it
	NotPath  bool   // the value should be a path, but looks like the file's content
	Source   Source
	Variable string // the environment variable that sets the option
}

// Source returns where the effective value of an option came from. It panics for a name that was not declared.
func (s *Set) Source(name string) Source {
	return s.option(name).source
}

// Text returns the effective value of an option as it was written.
func (s *Set) Text(name string) string { return s.option(name).text }

// Effective returns all options with their values, in the order of Usage, secrets hidden. The ones that only make
// sense on the command line (-help, -version) are left out.
func (s *Set) Effective() []Setting {
	var out []Setting
	for o := range s.each() {
		if !o.info {
			shown := o.show(o.text)
			setting := Setting{Name: o.name, Value: shown, Hidden: shown != o.text, Lacks: o.lacks, Source: o.source, Variable: s.prefix + variable(o.name)}
			setting.NotPath = o.holdsContent()
			if o.lacks {
				setting.Value = o.text
			}
			out = append(out, setting)
		}
	}
	return out
}

// Assignment is one value for one option, before it is parsed.
type Assignment struct {
	Name   string
	Text   string
	Source Source
	Lacks  error // why the text is not the value yet: it has a placeholder that nobody here can resolve
}

// ConfigFlags returns every file that a valid command line names with -config.
func (s *Set) ConfigFlags(args []string) []string {
	line, _ := s.splitArgs(args)
	return configPaths(line)
}

// configPaths returns the files to read: those of the command line, or else those of the environment.
func configPaths(sources ...[]Assignment) []string {
	for _, as := range sources {
		var paths []string
		for _, a := range as {
			switch {
			case a.Name != configName:
			case strings.ContainsAny(a.Text, "=:") && textfile.IsContent(a.Text):
				paths = append(paths, a.Text) // Split at its commas, a configuration would be repeated in the errors.
			default:
				paths = append(paths, SplitList(a.Text)...)
			}
		}
		if len(paths) > 0 {
			return paths
		}
	}
	return nil
}

// splitArgs turns a command line into assignments with the syntax of package flag, but goes on after a mistake.
func (s *Set) splitArgs(args []string) ([]Assignment, []error) {
	var out []Assignment
	var mistakes []error
	for i := 0; i < len(args); i++ {
		name, text, hasText := cutArg(args[i])
		if name == "" {
			mistakes = append(mistakes, s.positional(args, i))
			continue
		}
		if name == "h" {
			name = "help"
		}
		o := s.byName[name]
		if o == nil {
			mistakes = append(mistakes, s.unknownFlag(name, i))
			if !hasText && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
				i++ // most likely the value of the option that we do not know
			}
			continue
		}
		apart := i+1 < len(args) && (!o.bool || o.info && len(o.allowed) > 0 && !strings.HasPrefix(args[i+1], "-"))
		switch {
		case hasText:
		case apart, i+1 < len(args) && o.variant != "" && args[i+1] == o.variant:
			i++
			text = args[i]
		case o.info:
			text = o.def
		case o.bool:
			text = "true"
		default:
			o.wrong = true
			mistakes = append(mistakes, fmt.Errorf("-%s: missing value", name))
			continue
		}
		out = append(out, Assignment{name, text, Source{Kind: Flag}, nil})
	}
	return out, mistakes
}

// unknownFlag quotes only the leading name of argument i, because the rest may be a secret.
func (s *Set) unknownFlag(name string, i int) error {
	switch word := leadingName.FindString(name); {
	case word == "":
		return fmt.Errorf("argument %d is not an option", i+1)
	case s.byName[word] != nil:
		return fmt.Errorf("argument %d joins an option and its value; write -%s=VALUE", i+1, word)
	default:
		return s.unknown("option -", word, s.names())
	}
}

var leadingName = regexp.MustCompile(`^[\pL\d_.-]+`)

// cutArg splits -name, --name, -name=text. The name is empty for anything else.
func cutArg(arg string) (name, text string, hasText bool) {
	rest, ok := strings.CutPrefix(arg, "-")
	if !ok {
		return "", "", false
	}
	rest = strings.TrimPrefix(rest, "-")
	if strings.HasPrefix(rest, "-") || strings.HasPrefix(rest, "=") {
		return "", "", false
	}
	return strings.Cut(rest, "=")
}

// positional is the mistake for an argument that is no option. The argument itself is not shown, because it may
// be a connection string or a password, except where it is the value of a bool option written apart.
func (s *Set) positional(args []string, i int) error {
	if i > 0 {
		name, _, hasText := cutArg(args[i-1])
		o := s.byName[name]
		if _, err := parseBool(args[i]); err == nil && o != nil && o.bool && !hasText {
			return fmt.Errorf("unexpected argument %q; write -%s=%s", args[i], name, args[i])
		}
	}
	if s.byName[args[i]] != nil { // a declared name is no secret
		return fmt.Errorf("argument %d is not an option; did you mean -%s?", i+1, args[i])
	}
	return fmt.Errorf("argument %d is not an option; options start with -, and values that contain spaces need quotes", i+1)
}

// variable turns the name of a program or option into that of an environment variable, less the prefix.
func variable(name string) string {
	return strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(name))
}

// readEnviron takes the variables with the program's prefix. One that no option answers to is a mistake, unless
// it comes from Kubernetes.
func (s *Set) readEnviron(env []string) ([]Assignment, []error) {
	var out []Assignment
	var mistakes []error
	byVariable, known := s.variables()
	for _, e := range env {
		name, text, _ := strings.Cut(e, "=")
		if text == "" || !strings.HasPrefix(name, s.prefix) {
			continue
		}
		if o := byVariable[name]; o != nil {
			out = append(out, Assignment{o.name, o.interpretVariable(text), Source{Kind: Environment, Where: name}, nil})
		} else if !serviceLink.MatchString(strings.TrimPrefix(e, s.prefix)) {
			mistakes = append(mistakes, s.unknown("environment variable ", name, known))
		}
	}
	return out, mistakes
}

// variables maps the name of each option's variable to the option.
func (s *Set) variables() (map[string]*Option, []string) {
	byVariable := map[string]*Option{}
	var known []string
	for o := range s.each() {
		if o.info {
			continue
		}
		name := s.prefix + variable(o.name)
		byVariable[name] = o
		known = append(known, name)
	}
	return byVariable, known
}

// serviceLink finds the variables (less the prefix) that Kubernetes sets in every pod of a namespace for each Service. A
// Service named after the program, as one for its metrics would be, gives OUTBOX_RELAY_SERVICE_HOST,
// OUTBOX_RELAY_PORT=tcp://10.0.0.7:9187 and more of the kind; they are nobody's typo.
var serviceLink = regexp.MustCompile(`^(.+_)?(SERVICE_(HOST|PORT(_.+)?)=|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?=|PORT=(tcp|udp|sctp)://)`)
