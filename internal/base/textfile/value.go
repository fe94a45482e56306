package textfile

import (
	"errors"
	"regexp"
	"strings"
)

var (
	// A # that is followed by a digit or punctuation is data, as in "Order #(.*)".
	quotedOrComment = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^']*'|\s#+(?:\s|\pL|$)`)
	quotedValue     = regexp.MustCompile(`^(?:"((?:[^"\\]|\\.)*)"|'([^']*)')$`)
	quotedSection   = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^']*'`)
	foreignComment  = regexp.MustCompile(`\s(;|//)(\s|\pL)`)
)

// CutComment trims a value and removes its trailing comment: whitespace and a # outside quotes.
func CutComment(value string) string {
	for _, match := range quotedOrComment.FindAllStringIndex(value, -1) {
		if first := value[match[0]]; first != '"' && first != '\'' {
			return strings.TrimSpace(value[:match[0]])
		}
	}
	return strings.TrimSpace(value)
}

// Unquote removes one pair of quotes that encloses the whole value. The only escape is \"
// inside double quotes, so that regular expressions keep their backslashes.
func Unquote(value string) (inner string, quoted bool) {
	match := quotedValue.FindStringSubmatch(value)
	if match == nil {
		return value, false
	}
	return strings.ReplaceAll(match[1], `\"`, `"`) + match[2], true
}

// Value interprets the text after the = of a name=value line. The error never quotes it.
func Value(text string) (string, error) {
	value, quoted := Unquote(CutComment(text))
	switch {
	case quoted || value == "":
		return value, nil
	case strings.IndexAny(value, "“”„‘’«") == 0:
		return "", errors.New("the value is in typographic quotes; remove them")
	case (value[0] == '"' || value[0] == '\'') && !strings.Contains(value[1:], value[:1]):
		return "", errors.New("the opening quote is not closed on this line")
	case strings.HasSuffix(value, ` \`):
		return "", errors.New("a line cannot be continued with a backslash; remove it")
	case foreignComment.MatchString(quotedSection.ReplaceAllString(value, `""`)):
		return "", errors.New("only # starts a comment; if the ; or // is part of the value, put the value in quotes")
	}
	return value, nil
}

// SecretHint returns a remark to append to an authentication error if the secret looks like
// an editing mistake, and "" otherwise. Secrets are always used exactly as written.
func SecretHint(secret string) string {
	_, quoted := Unquote(secret)
	switch {
	case strings.TrimSpace(secret) != secret:
		return "; the password starts or ends with a space or line break, which counts as part of it"
	case quoted:
		return "; the password is enclosed in quotes, which count as part of it"
	case CutComment(secret) != secret:
		return "; the password ends with what looks like a # comment, which counts as part of it"
	}
	return ""
}
