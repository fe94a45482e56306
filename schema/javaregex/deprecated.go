package javaregex

import (
	"regexp"
	"strconv"
	"strings"
)

var singleReference = regexp.MustCompile(`^((?:[^$]|\$\$)*)\$\{(\d+)\}((?:[^$]|\$\$)*)$`)

// Affixes returns the text before and after the replacement's only group reference. ok is false for any other shape.
//
// Deprecated: Use router.Options.Targets.
func (r Replacement) Affixes() (before, after string, group int, ok bool) {
	match := singleReference.FindStringSubmatch(string(r))
	if match == nil {
		return "", "", 0, false
	}
	group, err := strconv.Atoi(match[2])
	return strings.ReplaceAll(match[1], "$$", "$"), strings.ReplaceAll(match[3], "$$", "$"), group, err == nil
}
