package javaregex

import (
	"strings"
	"testing"
)

// Each repetition of an alternative takes a place on the backtracking stack, which regexp2 limits by default.
func TestBacktrackingMatchesALongText(t *testing.T) {
	re, err := CompileFold(`(?!x)(a|bc)*d`)
	if err != nil {
		t.Fatal(err)
	}
	matches, err := re.Matches(strings.Repeat("abc", 50_000) + "d")
	if err != nil || !matches {
		t.Errorf("Matches() = %t, %v; want true", matches, err)
	}
}

// The expected results are those of java.util.regex.
func TestQuantifiedAtomicGroups(t *testing.T) {
	for _, test := range []struct {
		pattern, text string
		want          bool
	}{
		{`public\.(?:\w++)?outbox`, "public.outbox", true},
		{`(?>[a-z]+)?box`, "box", true},
		{`(?:\d++)?1`, "1", true},
		{`(?>a+){2}`, "aa", false},
		{`(?>a+)a`, "aa", false},
	} {
		re, err := Compile(test.pattern)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := re.Matches(test.text); err != nil || got != test.want {
			t.Errorf("%s on %q: got %t, %v; want %t", test.pattern, test.text, got, err, test.want)
		}
	}
}

// Unless the engine merges the two alternatives into one class, it tries both for each character.
func TestOverlappingAlternativesDoNotTimeOut(t *testing.T) {
	for _, pattern := range []string{`(?!tmp)(\w|[^.])+\.outbox`, `(?!tmp)(.|\D)+\.dlq`, `(?s)(?!tmp)(.|\w)+\.dlq`} {
		re, err := Compile(pattern)
		if err != nil {
			t.Fatal(err)
		}
		if matches, err := re.Matches("archive_of_the_customer_order_lines_of_last_year.events"); err != nil || matches {
			t.Errorf("%s: got %t, %v; want false", pattern, matches, err)
		}
	}
}
