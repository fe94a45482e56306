package debezium

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

var (
	// variableLine is a line of a .env file, as docker --env-file, compose and shells read it.
	variableLine = regexp.MustCompile(`^(?:export\s+)?([\w.%-]+)\s*=(.*)$`)
	// brokenVariable is such a line without the =. A name alone is valid: Docker passes the variable on.
	brokenVariable = regexp.MustCompile(`^(?:export\s+)?((?:DEBEZIUM|CONNECT)_\w+)(?:\s*:|\s+[^\s#])`)
	// verbatimVariable matches the names of secrets and SQL, whose unquoted values may contain a #.
	verbatimVariable = regexp.MustCompile(`(?i)PASS|PWD|SECRET|TOKEN$|JAAS|USER.INFO|KEYSTORE.KEY$|ACTION.QUERY|STATEMENT.OVERRIDES.`)
)

// isDotenv reports whether the first line that is not a comment sets a variable.
func isDotenv(content []byte) bool {
	for line := range strings.Lines(string(content)) {
		if line = strings.TrimSpace(line); !comment.MatchString(line) {
			match := variableLine.FindStringSubmatch(line)
			return match != nil && variableName.MatchString(match[1])
		}
	}
	return false
}

// dotenv reads variables that begin after line offset of the file. It skips other lines,
// such as those of a shell script, unless they are evidently meant for Debezium.
func (f *finder) dotenv(text string, offset int) ([]setting, error) {
	var out []setting
	lines := strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	for i := 0; i < len(lines); i++ {
		line, number := strings.TrimSpace(lines[i]), offset+i+1
		match := variableLine.FindStringSubmatch(line)
		if match == nil {
			if broken := brokenVariable.FindStringSubmatch(line); broken != nil {
				return nil, fmt.Errorf("line %d: not of the form NAME=value; write %s=VALUE", number, broken[1])
			}
			continue
		}
		s := setting{key: match[1], src: f.source(number, match[1])}
		isFallback := f.scope == withFallback && converterProperty.MatchString(s.key)
		if !variableName.MatchString(s.key) && !isFallback && ownerOf(s) == nobody {
			continue
		}
		more := f.continuationLines(s.key, match[2], lines[i+1:])
		var err error
		if s.value, err = dotenvValue(s.key, strings.Join(append(match[2:], more...), "\n")); err != nil {
			s.missing = err.Error() // This matters only if the variable is used.
		}
		i += len(more)
		out = append(out, s)
	}
	return out, nil
}

// continuationLines returns the further lines of a quoted value, such as a PEM block. It
// stops at the next variable, so that a stray quote cannot swallow it.
func (f *finder) continuationLines(name, value string, following []string) []string {
	value = strings.TrimSpace(value)
	if value == "" || value[0] != '"' && value[0] != '\'' || strings.Contains(value[1:], value[:1]) {
		return nil
	}
	for i, line := range following {
		match := variableLine.FindStringSubmatch(strings.TrimSpace(line))
		isProperty := match != nil && f.expands(name) && !variableName.MatchString(match[1])
		if match != nil && !isProperty && strings.Trim(match[2], `="' `) != "" {
			break
		}
		if strings.Contains(line, value[:1]) {
			return following[:i+1]
		}
	}
	return nil
}

// dotenvValue removes enclosing quotes even from secrets, as shells and compose do.
func dotenvValue(name, text string) (string, error) {
	if value, quoted := textfile.Unquote(textfile.CutComment(text)); quoted {
		return value, nil
	}
	text = strings.TrimRight(text, " \t")
	if trimmed := strings.TrimSpace(text); len(trimmed) > 1 && strings.Contains(`"'`, trimmed[:1]) && strings.HasSuffix(trimmed, trimmed[:1]) {
		return trimmed[1 : len(trimmed)-1], nil // with unescaped quotes inside
	}
	if verbatimVariable.MatchString(name) {
		return strings.TrimSpace(text), nil
	}
	return textfile.Value(text)
}
