package options

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// valueSyntax says what quotes and # mean in a value from a file or the environment.
// Flags are always verbatim, because the shell has interpreted them.
type valueSyntax int

const (
	plainSyntax                  valueSyntax = iota // enclosing quotes and a trailing comment are removed
	identifierSyntax                                // like plainSyntax, but double quotes are kept
	identifierUnlessSharedSyntax                    // identifierSyntax, except on a line that the other program reads too
	verbatimSyntax
	peerSyntax // like identifierSyntax, but never an error, because the other program may read the value verbatim
)

// Verbatim keeps quotes and # in the value, as SQL and secrets require.
func Verbatim() Attr { return func(o *Option) { o.syntax = verbatimSyntax } }

// Identifier keeps double quotes in the value, because they delimit an SQL identifier.
func Identifier() Attr { return func(o *Option) { o.syntax = identifierSyntax } }

// IdentifierUnlessShared is Identifier for an option from which the other program removes enclosing quotes.
// Both then read a line of a shared file alike.
func IdentifierUnlessShared() Attr {
	return func(o *Option) { o.syntax = identifierUnlessSharedSyntax }
}

// interpret returns the value that the text after the = stands for.
func (o *Option) interpret(text string) (string, error) {
	switch {
	case o.syntax == verbatimSyntax:
		return strings.TrimSpace(text), nil
	case o.syntax == peerSyntax:
		if value, err := (&Option{syntax: identifierSyntax}).interpret(text); err == nil {
			return value, nil
		}
		return strings.TrimSpace(text), nil
	case !utf8.ValidString(text):
		return "", errors.New("the value is not valid UTF-8; save the file as UTF-8")
	case o.syntax != plainSyntax && strings.HasPrefix(strings.TrimSpace(text), `"`):
		return textfile.CutComment(text), nil
	}
	return textfile.Value(text)
}

// interpretVariable handles the quotes and comments that docker --env-file and systemd's
// EnvironmentFile pass on. Any other value is unchanged, including its whitespace.
func (o *Option) interpretVariable(text string) string {
	value, err := o.interpret(text)
	if err != nil || value == strings.TrimSpace(text) || strings.Contains(text, "\n") {
		return text
	}
	return value
}

// fileLine returns the simplest line that is read back as exactly this value.
func (o *Option) fileLine(name, value string) string {
	if !utf8.ValidString(value) || strings.ContainsFunc(value, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return escapedLine(name, value)
	}
	for _, written := range []string{value, "'" + value + "'"} {
		if read, err := o.interpret(written); err == nil && read == value {
			return name + "=" + written
		}
	}
	return escapedLine(name, value)
}

// escapedLine writes name:="value" with backslash escapes, which can hold any value, such as one with line breaks.
func escapedLine(name, value string) string { return name + ":=" + strconv.Quote(value) }

// cutEscapedLine reads what escapedLine writes. found is false for a line of another form.
func (s *Set) cutEscapedLine(line string) (name, value string, found bool, err error) {
	name, quoted, found := strings.Cut(line, ":=")
	if name = optionName(name); !found || s.inFile(name) == nil {
		return "", "", false, nil
	}
	quoted = textfile.CutComment(quoted)
	if value, err = strconv.Unquote(quoted); err != nil || quoted[0] != '"' {
		return name, "", true, errors.New(name + `: the value after := must be in double quotes, with escapes such as \n, \" and \\; otherwise use =`)
	}
	return name, value, true, nil
}
