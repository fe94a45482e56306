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
