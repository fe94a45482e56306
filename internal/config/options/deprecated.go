package options

import (
	"fmt"
	"strings"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// DeprecatedGroup is the title under which -help all lists aliases.
const DeprecatedGroup = "Deprecated"

// Alias keeps a spelling from an earlier release working on the command line, in the environment and in files.
type Alias struct {
	// Name is the old option name. It equals Target if only values were renamed.
	Name string
	// Target is the option that receives the value. If it is empty, the value is ignored with a warning.
	Target string
	// Values maps old values to values of Target. Other values are passed on unchanged.
	Values map[string]string
	// Reason explains why an alias without a Target has no effect.
	Reason string
}

// Aliases registers old spellings. Their targets must already be declared.
func (s *Set) Aliases(aliases ...Alias) {
	for _, alias := range aliases {
		s.aliases[alias.Name] = alias
		if alias.Name == alias.Target {
			continue
		}
		help := "has no effect: " + alias.Reason
		if alias.Target != "" {
			help = "old name of -" + s.option(alias.Target).name
		}
		option := declare(s.Group(DeprecatedGroup), new(string), alias.Name, "", "", help, "value", parseString, nil)
		option.alias = true
		option.bool = alias.Target != "" && alias.Values == nil && s.option(alias.Target).bool
	}
}

// Deprecated marks an option that still works but should no longer be used. It is left out of the short help and of
// shell completions, and LogDeprecated logs the advice if the option is set.
func Deprecated(advice string) Attr {
	return func(o *Option) {
		o.deprecation = advice
		o.help += ". Deprecated: " + advice
	}
}

// current reports whether the option should be offered to new users.
func (o *Option) current() bool { return !o.alias && o.deprecation == "" }

// deprecatedUse is one use of a deprecated option or value.
type deprecatedUse struct {
	option string
	advice string
}

// LogDeprecated logs a warning for each deprecated option or value that Parse has seen.
func (s *Set) LogDeprecated(log zerolog.Logger) {
	for _, use := range s.deprecatedUses {
		log.Warn().Str("option", use.option).Str("advice", use.advice).Msg("deprecated option")
	}
}

// resolveAliases rewrites old spellings. The order is kept, so the last assignment wins under either name.
func (s *Set) resolveAliases(assignments []Assignment) []Assignment {
	var resolved []Assignment
	for _, assignment := range assignments {
		name := assignment.Name
		advice := s.option(name).deprecation
		if alias, found := s.aliases[name]; found {
			assignment, advice = alias.resolve(assignment)
		}
		if advice != "" {
			s.deprecatedUses = append(s.deprecatedUses, deprecatedUse{option: name, advice: advice})
		}
		if assignment.Name != "" {
			resolved = append(resolved, assignment)
		}
	}
	return resolved
}

// resolve returns the assignment in its current spelling. The advice is empty if nothing was rewritten.
func (a Alias) resolve(assignment Assignment) (resolved Assignment, advice string) {
	assignment.Name = a.Target
	value, renamed := a.Values[strings.ToLower(strings.TrimSpace(assignment.Text))]
	switch {
	case a.Target == "":
		advice = "remove it; it has no effect: " + a.Reason
	case renamed:
		assignment.Text = value
		advice = fmt.Sprintf("use %s=%s", repair.Option(a.Target), value)
	case a.Name != a.Target:
		advice = "use " + repair.Option(a.Target)
	}
	return assignment, advice
}
