package settings

import (
	"errors"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/router"
)

// The call syntax of transforms.after, which preceded JSON:
//
//	RegexRouter(regex="(.*)",replacement=x.$1);DropHeaders(headers=a,b)
//
// A value is bare, or in double quotes with "" for a quote.
const quotedValue = `"(?:[^"]|"")*"`

var (
	transformCall     = regexp.MustCompile(`^(\w+)\s*\(((?:` + quotedValue + `|[^"()])*)\)\s*(?:;\s*|$)`)
	transformArgument = regexp.MustCompile(`^\s*(?:([^=,"]+?)\s*=\s*)?(` + quotedValue + `|[^,"]*?)\s*(?:,|$)`)

	errTransformSyntax = errors.New(`is not a JSON list such as [{"type": "DropHeaders", "headers": "a,b"}]`)
)

// normalizeTransforms converts the call syntax to JSON, and returns JSON unchanged.
func normalizeTransforms(text string) (string, error) {
	rest := strings.TrimSpace(text)
	if strings.HasPrefix(rest, "[") || !strings.Contains(rest, "(") {
		return text, nil
	}
	var chain []map[string]string
	for rest != "" {
		call := transformCall.FindStringSubmatch(rest)
		if call == nil {
			return "", errTransformSyntax
		}
		transform, err := parseTransformArguments(strings.TrimSpace(call[2]))
		if err != nil {
			return "", err
		}
		transform["type"] = call[1]
		chain, rest = append(chain, transform), rest[len(call[0]):]
	}
	return router.FormatTransforms(chain...), nil
}

func parseTransformArguments(rest string) (map[string]string, error) {
	arguments := make(map[string]string)
	for previous := ""; rest != ""; {
		match := transformArgument.FindStringSubmatch(rest)
		if match == nil || match[1] == "" && previous == "" {
			return nil, errTransformSyntax
		}
		name, value := match[1], match[2]
		if strings.HasPrefix(value, `"`) {
			value = strings.ReplaceAll(value[1:len(value)-1], `""`, `"`)
		}
		if name == "" { // the b of headers=a,b
			name, value = previous, arguments[previous]+","+value
		}
		arguments[name], previous, rest = value, name, rest[len(match[0]):]
	}
	return arguments, nil
}
