package javaregex

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// parseClass parses a character class after its opening bracket. Nested classes form a union, and && an intersection.
func (t *translator) parseClass() (runeSet, error) {
	negated := t.accept("^")
	result := runeSet{}.complement()
	var operand runeSet
	hasOperand := false
	for first := true; ; first = false {
		if t.skipComments(); t.rest == "" {
			return nil, errors.New("missing closing ]")
		}
		closed := !first && t.accept("]")
		if !closed && !t.accept("&&") {
			member, err := t.parseClassMember()
			if err != nil {
				return nil, err
			}
			operand, hasOperand = operand.union(member), true
			continue
		}
		if hasOperand {
			result = result.intersect(operand)
		}
		operand, hasOperand = nil, false
		switch {
		case closed && negated:
			return result.complement(), nil
		case closed:
			return result, nil
		}
	}
}

// parseClassMember parses a nested class, a class escape, a character or a range.
func (t *translator) parseClassMember() (runeSet, error) {
	if t.accept("[") {
		return t.parseClass()
	}
	if start := t.rest; t.accept(`\`) {
		if set, found, err := t.parseClassEscape(); found {
			return set, err
		}
		t.rest = start
	}
	low, err := t.parseClassRune()
	high := low
	if err == nil && !strings.HasPrefix(t.rest, "-]") && !strings.HasPrefix(t.rest, "-[") && t.accept("-") {
		high, err = t.parseClassRune()
	}
	if err == nil && high < low {
		err = fmt.Errorf("invalid character range %c-%c", low, high)
	}
	return t.literalRange(low, high), err
}

func (t *translator) parseClassRune() (rune, error) {
	if t.accept(`\`) {
		return t.parseRuneEscape()
	}
	return t.nextRune(), nil
}

func (t *translator) literalRange(low, high rune) runeSet {
	set := runeSet{{low, high}}
	if t.flags.ignoreCase {
		return set.foldCase()
	}
	return set
}

var classEscapeToken = regexp.MustCompile(`^(?:[dwshvDWSHV]|[pP](?:\{([^}]*)\}|(.)))`)

// parseClassEscape parses \d, \p{Name} and the like after the backslash. An upper-case letter negates the class.
func (t *translator) parseClassEscape() (set runeSet, found bool, err error) {
	match := t.acceptPattern(classEscapeToken)
	if match == nil {
		return nil, false, nil
	}
	letter := rune(match[0][0])
	if set = shorthandClasses[unicode.ToLower(letter)]; set == nil {
		set = lookUpProperty(match[1]+match[2], t.flags.ignoreCase)
	}
	if set == nil {
		return nil, true, fmt.Errorf(`unknown or unsupported character property \%s`, match[0])
	}
	if unicode.IsUpper(letter) {
		set = set.complement()
	}
	return set, true, nil
}

var shorthandClasses = map[rune]runeSet{
	'd': {{'0', '9'}},
	'w': {{'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}},
	's': {{'\t', '\r'}, {' ', ' '}},
	'v': {{'\n', '\r'}, {0x85, 0x85}, {0x2028, 0x2029}},
	'h': fromTables(unicode.Zs).union(runeSet{{'\t', '\t'}, {0x180E, 0x180E}}),
}

// posixClasses cover ASCII only.
var posixClasses = map[string]runeSet{
	"ASCII":  {{0, 0x7F}},
	"Alnum":  {{'0', '9'}, {'A', 'Z'}, {'a', 'z'}},
	"Alpha":  {{'A', 'Z'}, {'a', 'z'}},
	"Blank":  {{'\t', '\t'}, {' ', ' '}},
	"Cntrl":  {{0, 0x1F}, {0x7F, 0x7F}},
	"Digit":  shorthandClasses['d'],
	"Graph":  {{'!', '~'}},
	"Lower":  {{'a', 'z'}},
	"Print":  {{' ', '~'}},
	"Punct":  {{'!', '/'}, {':', '@'}, {'[', '`'}, {'{', '~'}},
	"Space":  shorthandClasses['s'],
	"Upper":  {{'A', 'Z'}},
	"XDigit": {{'0', '9'}, {'A', 'F'}, {'a', 'f'}},
}

var binaryProperties = map[string][]*unicode.RangeTable{
	"Alphabetic":    {unicode.L, unicode.Nl, unicode.Other_Alphabetic},
	"Digit":         {unicode.Nd},
	"Lowercase":     {unicode.Ll, unicode.Other_Lowercase},
	"Uppercase":     {unicode.Lu, unicode.Other_Uppercase},
	"White_Space":   {unicode.White_Space},
	"javaLowerCase": {unicode.Ll, unicode.Other_Lowercase},
	"javaUpperCase": {unicode.Lu, unicode.Other_Uppercase},
}

var propertyPrefix = regexp.MustCompile(`^(?:Is|sc=|script=|gc=|general_category=)`)

// lookUpProperty returns the set for \p{name}, or nil. If case is ignored, a property about case includes all cases.
func lookUpProperty(name string, ignoreCase bool) runeSet {
	bare := propertyPrefix.ReplaceAllString(name, "")
	if category, isAlias := unicode.CategoryAliases[bare]; isAlias {
		bare = category
	}
	if ignoreCase {
		switch bare {
		case "Lower", "Upper":
			name = strings.TrimSuffix(name, bare) + "Alpha"
		case "Lu", "Ll", "Lt":
			return fromTables(unicode.LC)
		case "Lowercase", "Uppercase", "javaLowerCase", "javaUpperCase":
			return fromTables(unicode.LC, unicode.Other_Lowercase, unicode.Other_Uppercase)
		}
	}
	switch {
	case posixClasses[name] != nil:
		return posixClasses[name]
	case binaryProperties[bare] != nil:
		return fromTables(binaryProperties[bare]...)
	case unicode.Categories[bare] != nil:
		return fromTables(unicode.Categories[bare])
	}
	for script, table := range unicode.Scripts {
		if strings.EqualFold(script, bare) {
			return fromTables(table)
		}
	}
	return nil
}
