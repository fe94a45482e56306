package debezium

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// properties reads lines of key=value that begin behind line offset of the file: Java's, or variables if the first is one.
func (f *finder) properties(content []byte, offset int) ([]setting, error) {
	if isDotenv(content) {
		return f.dotenv(string(content), offset)
	}
	settings, err := parseProperties(latin1(content))
	if err == nil && ownerOfAll(settings) == server && utf8.Valid(content) { // Connect reads ISO 8859-1, Debezium Server UTF-8
		settings, err = parseProperties(string(content))
	}
	for i := range settings {
		s := &settings[i]
		if strings.HasPrefix(s.key, ";") {
			return nil, fmt.Errorf("line %d: %w", s.src.Line+offset, errComment)
		}
		s.src = f.source(s.src.Line+offset, s.key)
	}
	return withoutPEMLines(settings), err
}

var base64Key = regexp.MustCompile(`^[A-Za-z0-9+/]+$`)

// withoutPEMLines drops the body of a PEM block that was pasted without a backslash after each line. Java reads each of
// those lines as a key, so the list of unknown keys would show a private key.
func withoutPEMLines(settings []setting) (kept []setting) {
	inBlock := false
	for _, s := range settings {
		if inBlock && base64Key.MatchString(s.key) && strings.Trim(s.value, "= ") == "" {
			continue
		}
		line := s.key + s.value
		inBlock = (inBlock || strings.Contains(line, "-----BEGIN")) && !strings.Contains(line, "-----END")
		kept = append(kept, s)
	}
	return kept
}

// latin1 is what Java's Properties.load reads from a stream: each byte is a letter.
func latin1(content []byte) string {
	text, err := charmap.ISO8859_1.NewDecoder().Bytes(content)
	if err != nil {
		return string(content)
	}
	return string(text)
}

// parseProperties reads the format of java.util.Properties: # and ! begin comments, the first = : or blank that is
// not escaped ends the key, a backslash at the end of a line continues it, \uXXXX is a UTF-16 unit. The error is the
// first malformed \u, as in Java; it has the line but not the text, which may be secret.
func parseProperties(text string) ([]setting, error) {
	var out []setting
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n")
	for i := 0; i < len(lines); {
		first := i + 1
		line := strings.TrimLeft(lines[i], " \t\f")
		i++
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		var logical strings.Builder
		for continues(line) {
			logical.WriteString(line[:len(line)-1])
			if line = ""; i < len(lines) {
				line = strings.TrimLeft(lines[i], " \t\f")
				i++
			}
		}
		s, err := parseProperty(logical.String() + line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", first, err)
		}
		s.src.Line = first
		out = append(out, s)
	}
	return out, nil
}

// continues reports whether an odd number of backslashes ends the line: the last one is not escaped.
func continues(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }

// parseProperty splits a logical line.
func parseProperty(line string) (setting, error) {
	end := keyEnd(line)
	rest := strings.TrimLeft(line[end:], " \t\f")
	if rest != "" && (rest[0] == '=' || rest[0] == ':') {
		rest = strings.TrimLeft(rest[1:], " \t\f")
	}
	key, errKey := unescape(line[:end])
	value, errValue := unescape(rest)
	return setting{key: key, value: value}, errors.Join(errKey, errValue)
}

// keyEnd is where the key of a logical line ends.
func keyEnd(line string) int {
	for i := 0; i < len(line); i++ {
		switch line[i] {
		case '\\':
			i++
		case '=', ':', ' ', '\t', '\f':
			return i
		}
	}
	return len(line)
}

var errMalformed = errors.New(`a \u is not followed by four hexadecimal digits`)

// unescape resolves the escapes of a key or value.
func unescape(text string) (string, error) {
	if !strings.Contains(text, `\`) {
		return text, nil
	}
	var units []uint16
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		text = text[size:]
		if r != '\\' {
			units = utf16.AppendRune(units, r)
			continue
		}
		if text == "" {
			break // cannot continue: the last line of the file
		}
		r, size = utf8.DecodeRuneInString(text)
		text = text[size:]
		if r != 'u' {
			units = utf16.AppendRune(units, escaped(r))
			continue
		}
		n, err := strconv.ParseUint(text[:min(4, len(text))], 16, 16)
		if err != nil || len(text) < 4 {
			return "", errMalformed
		}
		units = append(units, uint16(n))
		text = text[4:]
	}
	return string(utf16.Decode(units)), nil
}

// escaped is the character that a backslash and c stand for.
func escaped(c rune) rune {
	switch c {
	case 't':
		return '\t'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 'f':
		return '\f'
	}
	return c
}
