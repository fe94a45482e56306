package options

import (
	"errors"
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
)

// MistakesError is everything that is wrong with a configuration.
type MistakesError struct {
	Program  string // whose -help the message refers to; "" for a library
	Mistakes []error
}

// Error lists the mistakes, one a line.
func (e *MistakesError) Error() string {
	var b strings.Builder
	noun := "errors"
	if len(e.Mistakes) == 1 {
		noun = "error"
	}
	fmt.Fprintf(&b, "%d configuration %s:\n", len(e.Mistakes), noun)
	for _, m := range e.Mistakes {
		fmt.Fprintf(&b, "  - %v\n", m)
	}
	if e.Program == "" {
		return strings.TrimSuffix(b.String(), "\n")
	}
	fmt.Fprintf(&b, "run %s -help", e.Program)
	return b.String()
}

// Unwrap returns the single mistakes.
func (e *MistakesError) Unwrap() []error { return e.Mistakes }

// ExitCode is the code for a configuration that cannot work.
func (e *MistakesError) ExitCode() int { return daemon.Config }

// Missing reports whether nothing is wrong but that required options have no value.
func (e *MistakesError) Missing() bool {
	for _, m := range e.Mistakes {
		if missing := (*MissingError)(nil); !errors.As(m, &missing) {
			return false
		}
	}
	return true
}

// MissingError is a required option without a value.
type MissingError struct {
	Name     string
	Variable string // the environment variable that could set it
	Why      error  // what keeps the value that is there from being one; nil if there is none
}

func (e *MissingError) Error() string {
	if e.Why != nil {
		return fmt.Sprintf("%s: %v", e.Name, e.Why)
	}
	return fmt.Sprintf("-%s is required (or %s, or %s= in a -config file)", e.Name, e.Variable, e.Name)
}

// unknown is the mistake for a name that no option has; what says what kind of name it is.
func (s *Set) unknown(what, name string, known []string) error {
	best := Nearest(name, known)
	if best == "" {
		return fmt.Errorf("unknown %s%s", what, name)
	}
	if strings.HasSuffix(what, "-") {
		return fmt.Errorf("unknown %s%s; did you mean -%s?", what, name, best)
	}
	return fmt.Errorf("unknown %s%s; did you mean %s?", what, name, best)
}

// names returns the names that may be suggested.
func (s *Set) names() []string {
	var out []string
	for o := range s.each() {
		out = append(out, o.name)
	}
	return out
}

// Nearest returns the known name that a mistyped one most likely stands for, or "": the one with the fewest letters wrong,
// whatever their case, of which two may be, and one in five; failing that, one that starts or ends with what was typed.
func Nearest(name string, known []string) string {
	best, bestDistance := "", max(2, len(name)/5)+1
	for _, k := range known {
		if max(len(name)-len(k), len(k)-len(name)) >= bestDistance {
			continue
		}
		if d := distance(strings.ToLower(name), strings.ToLower(k)); d < bestDistance {
			best, bestDistance = k, d
		}
	}
	if best != "" {
		return best
	}
	for _, k := range known {
		related := strings.HasPrefix(k, name+".") || strings.HasSuffix(k, "."+name)
		if related && (best == "" || strings.Count(k, ".") < strings.Count(best, ".")) {
			best = k
		}
	}
	return best
}

// distance counts the letters to insert, delete, replace or swap with their neighbor to turn a into b (the
// restricted Damerau-Levenshtein distance).
func distance(a, b string) int {
	before, prev := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range prev {
		prev[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(row[j-1]+1, prev[j]+1, prev[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, prev = prev, row
	}
	return prev[len(b)]
}
