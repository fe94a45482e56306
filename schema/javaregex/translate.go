package javaregex

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// flags are Java's inline match flags. The flag u is always on.
type flags struct {
	ignoreCase bool // i
	multiline  bool // m
	dotAll     bool // s
	unixLines  bool // d
	comments   bool // x
}

// translator parses a Java pattern and writes one that means the same to both engines. It resolves flags and character
// classes itself, because the engines differ from Java and from each other in those.
type translator struct {
	rest  string // input that has not been parsed yet
	flags flags

	out          string
	groups       int
	names        map[string]int // group numbers by name
	backtracking bool           // Go's regexp cannot run the output
}

func translate(pattern string, initial flags) (*translator, error) {
	t := &translator{rest: expandQuotations(pattern), flags: initial, names: map[string]int{}}
	var err error
	if t.out, err = t.parseAlternatives(); err == nil && t.rest != "" {
		err = errors.New("unexpected )")
	}
	return t, err
}

var quotationOrEscape = regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|\\.`)

// expandQuotations replaces \Q...\E with one escape per character, as Java does before parsing.
func expandQuotations(pattern string) string {
	return quotationOrEscape.ReplaceAllStringFunc(pattern, func(match string) string {
		quoted, isQuotation := strings.CutPrefix(match, `\Q`)
		if !isQuotation {
			return match
		}
		var escapes strings.Builder
		for _, r := range strings.TrimSuffix(quoted, `\E`) {
			escapes.WriteString(escapeRune(r))
		}
		return escapes.String()
	})
}

func (t *translator) accept(prefix string) (found bool) {
	t.rest, found = strings.CutPrefix(t.rest, prefix)
	return found
}

// acceptPattern consumes a match of an anchored pattern and returns its submatches, or nil.
func (t *translator) acceptPattern(pattern *regexp.Regexp) []string {
	match := pattern.FindStringSubmatch(t.rest)
	if match != nil {
		t.rest = t.rest[len(match[0]):]
	}
	return match
}

func (t *translator) nextRune() rune {
	r, size := utf8.DecodeRuneInString(t.rest)
	t.rest = t.rest[size:]
	return r
}

var (
	commentToken    = regexp.MustCompile(`^(?:[\t-\r ]|#[^\r\n]*)+`)
	quantifierToken = regexp.MustCompile(`^(?:[*+?]|\{\d+(?:,\d*)?\})`)
	flagSwitchToken = regexp.MustCompile(`^\(\?([a-zA-Z-]*)\)`)
	flagGroupToken  = regexp.MustCompile(`^\?([a-zA-Z-]*):`)
	lookaroundToken = regexp.MustCompile(`^\?(?:[=!>]|<[=!])`)
	groupNameToken  = regexp.MustCompile(`^\?<(\w+)>`)
)

func (t *translator) skipComments() {
	if t.flags.comments {
		t.acceptPattern(commentToken)
	}
}

// parseAlternatives stops at the end of the input or before the closing parenthesis of the current group.
func (t *translator) parseAlternatives() (string, error) {
	var out strings.Builder
	for t.skipComments(); t.rest != "" && t.rest[0] != ')'; t.skipComments() {
		var term string
		var err error
		if match := t.acceptPattern(flagSwitchToken); match != nil {
			err = t.switchFlags(match[1])
		} else if t.accept("|") {
			term = "|"
		} else {
			term, err = t.parseTerm()
		}
		if err != nil {
			return "", err
		}
		out.WriteString(term)
	}
	return out.String(), nil
}

// parseTerm parses an atom and its quantifier.
func (t *translator) parseTerm() (string, error) {
	atom, err := t.parseAtom()
	t.skipComments()
	quantifier := t.acceptPattern(quantifierToken)
	if err != nil || quantifier == nil {
		return atom, err
	}
	term := "(?:" + atom + ")" + quantifier[0]
	switch {
	case t.accept("?"):
		return term + "?", nil
	case t.accept("+"): // possessive
		return t.withBacktracking(atomic(term)), nil
	}
	return term, nil
}

// atomic returns a group that is never backtracked into. It ends with an assertion that always holds, because regexp2 2.21
// would otherwise merge a quantifier after the group with a loop inside it, and read (?>a+)? as (?>a*).
func atomic(body string) string {
	return "(?:(?>" + body + ")(?!(?!)))"
}

func (t *translator) withBacktracking(output string) string {
	t.backtracking = true
	return output
}

func (t *translator) parseAtom() (string, error) {
	if quantifier := t.acceptPattern(quantifierToken); quantifier != nil {
		return "", fmt.Errorf("quantifier %s has nothing to repeat", quantifier[0])
	}
	switch r := t.nextRune(); r {
	case '(':
		return t.parseGroup()
	case '[':
		set, err := t.parseClass()
		return set.String(), err
	case '\\':
		return t.parseEscape()
	case '.':
		if t.flags.dotAll {
			return runeSet{}.complement().String(), nil
		}
		return t.lineTerminators().complement().String(), nil
	case '^':
		return t.lineStart(), nil
	case '$':
		return t.lineEnd(), nil
	default:
		return t.literalRange(r, r).String(), nil
	}
}

// parseGroup starts after the opening parenthesis. Names are removed, because the engines number named groups differently.
func (t *translator) parseGroup() (string, error) {
	defer func(outer flags) { t.flags = outer }(t.flags)
	opening := "("
	if match := t.acceptPattern(lookaroundToken); match != nil {
		opening += t.withBacktracking(match[0])
	} else if match := t.acceptPattern(flagGroupToken); match != nil {
		opening += "?:"
		if err := t.switchFlags(match[1]); err != nil {
			return "", err
		}
	} else {
		t.groups++
		if match := t.acceptPattern(groupNameToken); match != nil {
			t.names[match[1]] = t.groups
		} else if t.accept("?") {
			return "", errors.New("unknown group type after (?; write a named group as (?<name>...)")
		}
	}
	body, err := t.parseAlternatives()
	if err == nil && !t.accept(")") {
		err = errors.New("missing closing )")
	}
	if opening == "(?>" {
		return atomic(body), err
	}
	return opening + body + ")", err
}

func (t *translator) switchFlags(letters string) error {
	enable := true
	for _, letter := range letters {
		switch letter {
		case '-':
			enable = false
		case 'i':
			t.flags.ignoreCase = enable
		case 'm':
			t.flags.multiline = enable
		case 's':
			t.flags.dotAll = enable
		case 'd':
			t.flags.unixLines = enable
		case 'x':
			t.flags.comments = enable
		case 'u':
		default:
			return fmt.Errorf("unsupported flag (?%c)", letter)
		}
	}
	return nil
}

func (t *translator) lineTerminators() runeSet {
	if t.flags.unixLines {
		return runeSet{{'\n', '\n'}}
	}
	return runeSet{{'\n', '\n'}, {'\r', '\r'}, {0x85, 0x85}, {0x2028, 0x2029}}
}

// notInsideCRLF keeps an anchor from matching between the two characters of one line terminator.
func (t *translator) notInsideCRLF() string {
	if t.flags.unixLines {
		return ""
	}
	return `(?<!\r(?=\n))`
}

func (t *translator) lineStart() string {
	if !t.flags.multiline {
		return `\A`
	}
	return t.withBacktracking(`(?!\z)(?:\A|(?<=` + t.lineTerminators().String() + `))` + t.notInsideCRLF())
}

func (t *translator) lineEnd() string {
	following := strings.TrimLeft(t.rest, ")")
	switch {
	case t.flags.multiline:
		return t.withBacktracking(`(?=\z|` + t.lineTerminators().String() + `)` + t.notInsideCRLF())
	case !t.backtracking && (following == "" || following[0] == '|'):
		return `\z` // The common final $ must not cost the pattern its linear running time.
	}
	return t.lastLineEnd()
}

// lastLineEnd matches at the end of the text and before a final line terminator.
func (t *translator) lastLineEnd() string {
	terminator := t.lineTerminators().String()
	if !t.flags.unixLines {
		terminator += `|\r\n`
	}
	return t.withBacktracking(`(?=(?:` + terminator + `)?\z)` + t.notInsideCRLF())
}
