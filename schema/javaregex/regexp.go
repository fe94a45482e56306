// Package javaregex runs regular expressions as java.util.regex.Pattern does:
// the dialect in which Debezium's and Kafka Connect's options are written. Go's own
// regexp runs what it can, in time that is linear in the text. What needs
// backtracking goes to regexp2, with a limit of time. What is in neither, and
// hardly ever in a configuration, is refused by name.
//
// It is not meant for applications, which embed the relay with package outboxrelay. Its names
// can change in any release.
package javaregex

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dlclark/regexp2/v2"
)

// matchLimit is how long backtracking may take for one text. A nested quantifier can
// take years.
const matchLimit = time.Second

// Regexp is a compiled pattern. It is safe for concurrent use.
type Regexp struct {
	pattern string
	find    engine // finds the pattern anywhere
	whole   engine // the same, but it must be the entire text
	groups  int
	names   map[string]int
}

// engine runs a pattern. Both read ${1} in a template as a group and $$ as a dollar.
type engine interface {
	matches(text string) (bool, error)
	replaceFirst(text, template string) (string, error)
}

// Compile translates a Java pattern. What has no translation is an error with its name.
func Compile(pattern string) (*Regexp, error) { return compile(pattern, flags{}, matchLimit) }

// CompileFold is Compile for names that match without regard to case, as in
// Debezium's table lists. It has no limit of time, so matching never fails: a guess in the place
// of an answer would skip an event, or send a column that is excluded.
func CompileFold(pattern string) (*Regexp, error) {
	return compile(pattern, flags{ignoreCase: true}, regexp2.DefaultMatchTimeout)
}

func compile(pattern string, initial flags, limit time.Duration) (*Regexp, error) {
	t, err := translate(pattern, initial)
	if err != nil {
		return nil, fmt.Errorf("regular expression %q: %w", pattern, err)
	}
	build := linear
	if _, err := linear(t.out); t.backtracking || err != nil { // Go's regexp also limits repetitions to 1000
		build = func(pattern string) (engine, error) { return backtracking(pattern, limit) }
	}
	re := &Regexp{pattern: pattern, groups: t.groups, names: t.names}
	if re.find, err = build(t.out); err == nil {
		re.whole, err = build(`\A(?:` + t.out + `)\z`)
	}
	if err != nil {
		return nil, fmt.Errorf("regular expression %q: %w", pattern, err)
	}
	return re, nil
}

// String returns the pattern as it was given.
func (re *Regexp) String() string { return re.pattern }

// Matches reports whether the entire text matches: Matcher.matches.
func (re *Regexp) Matches(text string) (bool, error) {
	ok, err := re.whole.matches(text)
	return ok, re.tooLong(err)
}

// ReplaceFirst replaces the first place where the pattern is found, not
// necessarily the entire text: Matcher.replaceFirst.
func (re *Regexp) ReplaceFirst(text string, with Replacement) (string, error) {
	out, err := re.find.replaceFirst(text, string(with))
	return out, re.tooLong(err)
}

// tooLong explains the only error that an engine has for a text.
func (re *Regexp) tooLong(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("regular expression %q: matching timed out after %s; avoid nested quantifiers such as (a+)+, or write it without lookaround, back references and possessive quantifiers", re.pattern, matchLimit)
}

type linearEngine struct{ *regexp.Regexp }

func linear(pattern string) (engine, error) {
	re, err := regexp.Compile(pattern)
	return linearEngine{re}, err
}

func (e linearEngine) matches(text string) (bool, error) { return e.MatchString(text), nil }

func (e linearEngine) replaceFirst(text, template string) (string, error) {
	at := e.FindStringSubmatchIndex(text)
	if at == nil {
		return text, nil
	}
	return string(e.ExpandString([]byte(text[:at[0]]), template, text, at)) + text[at[1]:], nil
}

type backtrackingEngine struct{ *regexp2.Regexp }

func backtracking(pattern string, limit time.Duration) (engine, error) {
	// Only the time is limited. The default limit of the stack would fail a long text that matches quickly.
	re, err := regexp2.Compile(pattern, regexp2.RE2, regexp2.OptionMaxBacktrackingStackSize(-1))
	if err != nil {
		return nil, err
	}
	re.MatchTimeout = limit
	return backtrackingEngine{re}, nil
}

func (e backtrackingEngine) matches(text string) (bool, error) {
	return retryOnce(func() (bool, error) { return e.MatchString(text) })
}

func (e backtrackingEngine) replaceFirst(text, template string) (string, error) {
	return retryOnce(func() (string, error) { return e.Replace(text, template, -1, 1) })
}

// retryOnce repeats a match that has timed out. The limit is wall time, so a pause of the process can exceed it too.
func retryOnce[T any](match func() (T, error)) (T, error) {
	if result, err := match(); err == nil {
		return result, nil
	}
	return match()
}

// Replacement is a replacement text of Java's Matcher, as the engines write it.
type Replacement string

// special is what means more than itself in a replacement.
var special = regexp.MustCompile(`(?s)\\(.)|\$\{([a-zA-Z][a-zA-Z0-9]*)\}|\$([0-9]+)|[\\$]`)

// ParseReplacement reads a replacement for re: $n and ${name} stand for groups, a
// backslash makes the next character literal. What Java would throw when the first
// text matches (an unknown group, a lone dollar or backslash) is an error here.
func (re *Regexp) ParseReplacement(text string) (Replacement, error) {
	var err error
	out := special.ReplaceAllStringFunc(text, func(s string) string {
		m := special.FindStringSubmatch(s)
		switch {
		case m[1] != "":
			return strings.ReplaceAll(m[1], "$", "$$")
		case m[2] != "" && re.names[m[2]] > 0:
			return fmt.Sprintf("${%d}", re.names[m[2]])
		case m[2] != "":
			err = fmt.Errorf("replacement %q: the regular expression %q has no group named %q", text, re.pattern, m[2])
		case m[3] != "":
			group, rest := splitGroupNumber(m[3], re.groups)
			if group > re.groups {
				err = fmt.Errorf("replacement %q: the regular expression %q has no group %d", text, re.pattern, group)
			}
			return fmt.Sprintf("${%d}%s", group, rest)
		default:
			err = fmt.Errorf(`replacement %q: invalid $ or backslash; write a group as $1 or ${name} (letters and digits only), and the literal characters as \$ and \\`, text)
		}
		return ""
	})
	return Replacement(out), err
}

// splitGroupNumber reads a group's number: more digits belong to it as long as there is such a group.
func splitGroupNumber(digits string, groups int) (group int, rest string) {
	group = int(digits[0] - '0')
	for i := 1; i < len(digits); i++ {
		longer, err := strconv.Atoi(digits[:i+1])
		if err != nil || longer > groups {
			return group, digits[i:]
		}
		group = longer
	}
	return group, ""
}
