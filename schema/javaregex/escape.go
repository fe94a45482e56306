package javaregex

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"unicode"
	"unicode/utf16"
)

// These tokens follow a backslash.
var (
	anchorToken         = regexp.MustCompile(`^[AzbB]`)
	groupNumberToken    = regexp.MustCompile(`^[1-9]\d*`)
	groupReferenceToken = regexp.MustCompile(`^k<(\w*)>`)
	octalToken          = regexp.MustCompile(`^0([0-3][0-7]{2}|[0-7]{1,2})`)
	hexToken            = regexp.MustCompile(`^(?:x\{([[:xdigit:]]+)\}|x([[:xdigit:]]{2})|u([[:xdigit:]]{4}))`)
	surrogatePairToken  = regexp.MustCompile(`^u([dD][89abAB][[:xdigit:]]{2})\\u([dD][c-fC-F][[:xdigit:]]{2})`)
)

// parseEscape parses what follows a backslash outside a character class.
func (t *translator) parseEscape() (string, error) {
	switch {
	case t.accept("Z"):
		return t.lastLineEnd(), nil
	case t.accept("G"): // Only the first match is ever searched for.
		return `\A`, nil
	case t.accept("R"):
		return `(?:\r\n|` + shorthandClasses['v'].String() + `)`, nil
	}
	if match := t.acceptPattern(anchorToken); match != nil {
		return `\` + match[0], nil
	}
	if match := t.acceptPattern(groupNumberToken); match != nil {
		group, unused := splitGroupNumber(match[0], t.groups)
		t.rest = unused + t.rest
		return t.backReference(group), nil
	}
	if match := t.acceptPattern(groupReferenceToken); match != nil {
		group, defined := t.names[match[1]]
		if !defined {
			return "", fmt.Errorf("back reference to undefined group %q", match[1])
		}
		return t.backReference(group), nil
	}
	if set, found, err := t.parseClassEscape(); found {
		return set.String(), err
	}
	r, err := t.parseRuneEscape()
	return t.literalRange(r, r).String(), err
}

func (t *translator) backReference(group int) string {
	if group > t.groups {
		return runeSet{}.String() // Java accepts it, but it cannot match.
	}
	reference := t.withBacktracking(`\k<` + strconv.Itoa(group) + ">")
	if t.flags.ignoreCase {
		return "(?i:" + reference + ")"
	}
	return reference
}

var controlEscapes = map[rune]rune{'t': '\t', 'n': '\n', 'r': '\r', 'f': '\f', 'a': '\a', 'e': 0x1B}

// parseRuneEscape parses an escape for a single character, after its backslash.
func (t *translator) parseRuneEscape() (rune, error) {
	if match := t.acceptPattern(surrogatePairToken); match != nil {
		high, highErr := parseCodePoint(match[1], 16)
		low, lowErr := parseCodePoint(match[2], 16)
		return utf16.DecodeRune(high, low), errors.Join(highErr, lowErr)
	}
	if match := t.acceptPattern(hexToken); match != nil {
		return parseCodePoint(match[1]+match[2]+match[3], 16)
	}
	if match := t.acceptPattern(octalToken); match != nil {
		return parseCodePoint(match[1], 8)
	}
	if t.rest == "" {
		return 0, errors.New("trailing backslash")
	}
	r := t.nextRune()
	switch {
	case controlEscapes[r] != 0:
		return controlEscapes[r], nil
	case r == 'c' && t.rest != "":
		return t.nextRune() ^ 0x40, nil
	case r <= unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r)):
		return 0, fmt.Errorf(`invalid or unsupported escape \%c`, r)
	}
	return r, nil
}

func parseCodePoint(digits string, base int) (rune, error) {
	n, err := strconv.ParseInt(digits, base, 32)
	if err != nil || n > unicode.MaxRune {
		return 0, fmt.Errorf("code point %s is out of range", digits)
	}
	return rune(n), nil
}
