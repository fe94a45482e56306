package debezium

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// placeholders resolves ${...} in values: those of Connect's config providers, of the environment, and Debezium
// Server's ${NAME:default}.
type placeholders struct {
	env       map[string]string
	readFile  func(string) ([]byte, error)
	providers map[string]provider // by the name that the worker gives them
	resolved  int                 // see maxPlaceholders
	server    bool                // Debezium Server resolves them, by its own rules
}

// provider is a kind of config provider.
type provider int

const (
	foreign provider = iota // one that only the worker can ask
	fromEnv
	fromFile
	fromDir
)

// usualProviders are the names that workers give to providers by custom.
var usualProviders = map[string]provider{"env": fromEnv, "file": fromFile, "dir": fromDir, "directory": fromDir}

// providerClasses are the providers that come with Kafka.
var providerClasses = map[string]provider{
	"org.apache.kafka.common.config.provider.EnvVarConfigProvider":    fromEnv,
	"org.apache.kafka.common.config.provider.FileConfigProvider":      fromFile,
	"org.apache.kafka.common.config.provider.DirectoryConfigProvider": fromDir,
}

// expand replaces the placeholders of a value. keep says which names are not placeholders but groups of a regular
// expression, so that ${routedByValue} stays. $${ stands for a ${ that is no placeholder; only where groups are kept,
// or in Debezium Server's files, is it that escape.
func (p *placeholders) expand(text string, keep func(string) bool) (string, error) {
	var out strings.Builder
	var errs []error
	for {
		start := strings.Index(text, "${")
		end := placeholderEnd(text, start)
		if end < 0 {
			out.WriteString(text)
			return out.String(), errors.Join(errs...)
		}
		before, ref := text[:start], text[start:end]
		text = text[end:]
		if (keep != nil || p.server) && strings.HasSuffix(before, "$") || p.server && strings.HasSuffix(before, `\`) {
			out.WriteString(before[:len(before)-1] + ref)
			continue
		}
		if p.resolved++; p.resolved > maxPlaceholders {
			return "", errManyPlaceholders
		}
		value, err := p.reference(ref, keep)
		if out.Len()+len(value) > textfile.MaxSize {
			return "", fmt.Errorf("the placeholders expand to more than %d MiB", textfile.MaxSize>>20)
		}
		if err != nil {
			errs = append(errs, err)
		}
		out.WriteString(before + value)
	}
}

// placeholderEnd returns where the placeholder ends that begins at start, placeholders inside it included; -1 if there is
// none.
func placeholderEnd(text string, start int) int {
	open := 0
	for i := max(start, 0); start >= 0 && i < len(text); i++ {
		switch text[i] {
		case '{':
			open++
		case '}':
			if open--; open == 0 {
				return i + 1
			}
		}
	}
	return -1
}

// reference resolves one placeholder, braces and all. ${{NAME}} is a template's.
func (p *placeholders) reference(ref string, keep func(string) bool) (string, error) {
	name := strings.TrimSuffix(strings.TrimPrefix(ref, "${"), "}")
	if keep != nil && keep(name) {
		return ref, nil
	}
	if inner, ok := strings.CutPrefix(name, "{"); ok {
		name = strings.TrimSuffix(inner, "}")
	}
	before, rest, colon := strings.Cut(name, ":")
	kind, known := p.provider(before)
	variable := p.server || variableName.MatchString(before) || strings.Contains(before, "$")
	if colon && kind == foreign && (known || !variable) { // nobody here can ask it, whatever stands inside
		return "", fmt.Errorf("%s: the config provider %q is only available in the Kafka Connect worker", ref, before)
	}
	if strings.Contains(name, "${") {
		inner, err := p.expand(name, nil)
		if err != nil {
			return "", err
		}
		before, rest, colon = strings.Cut(inner, ":")
	}
	switch {
	case !colon:
		return p.variable(before)
	case kind == fromEnv:
		return p.variable(rest)
	case kind == fromFile, kind == fromDir:
		return p.file(ref, rest, kind)
	}
	if value, err := p.variable(before); err == nil {
		return value, nil
	}
	return strings.TrimPrefix(rest, "-"), nil // ${NAME:default}, or ${NAME:-default} as a shell has it
}

// provider returns the kind of a config provider. known is false if nothing names it.
func (p *placeholders) provider(name string) (kind provider, known bool) {
	if kind, known = p.providers[name]; !known {
		kind, known = usualProviders[name]
	}
	return kind, known
}

// variableName is how variables are spelled, as against the names of config providers.
var variableName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]*$`)

var notInVariable = regexp.MustCompile(`[^A-Za-z0-9]`)

// variable finds a variable of the environment; for Debezium Server also db.name as DB_NAME.
func (p *placeholders) variable(name string) (string, error) {
	value, ok := p.env[name]
	if !ok && p.server {
		value, ok = p.env[strings.ToUpper(notInVariable.ReplaceAllString(name, "_"))]
	}
	if !ok {
		return "", fmt.Errorf("the environment variable %s is not set", name)
	}
	return value, nil
}

var wholeFile = regexp.MustCompile(`^\s*\$\{([\w-]+):([^:{}$]+)(:[^:{}$]+)?\}\s*$`)

// wholeFile returns the file for which alone a value stands.
func (p *placeholders) wholeFile(text string) (path string, ok bool) {
	m := wholeFile.FindStringSubmatch(text)
	if m == nil {
		return "", false
	}
	kind, _ := p.provider(m[1])
	return m[2] + strings.Replace(m[3], ":", "/", 1), kind == fromDir && m[3] != "" || kind == fromFile && m[3] == ""
}

// file finds ${file:path:key}, a key of a properties file, and ${dir:path:key}, a file of a folder. ${file:path} is the
// whole file: Kafka's own provider has no such thing and leaves the placeholder as it is, but it cannot have been meant
// otherwise.
func (p *placeholders) file(ref, name string, kind provider) (string, error) {
	path, key, keyed := strings.Cut(name, ":")
	if kind == fromDir {
		path, keyed = path+"/"+key, false
	}
	content, err := p.readFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("%s: file not found", ref)
	case err != nil:
		return "", fmt.Errorf("%s: %w", ref, err)
	case !keyed:
		return strings.TrimRight(string(content), "\r\n"), nil
	}
	properties, err := parseProperties(string(content))
	if err != nil {
		return "", fmt.Errorf("%s: %w", ref, err)
	}
	found := layer{}
	for _, s := range properties {
		found.set(s)
	}
	s, ok := found.get(key)
	if !ok {
		return "", fmt.Errorf("%s: key not found in the file", ref)
	}
	return s.value, nil
}

// mark finds what templates leave for a later step to replace: @NAME@, __NAME__, {{ .Name }}.
var mark = regexp.MustCompile(`@[A-Z][A-Z0-9_]*@|__[A-Z]([A-Z0-9_]*[A-Z0-9])?__|\{\{.*?\}\}`)

// unfilled returns the template mark in a value, or "". In a secret only one that is the whole value counts: other
// passwords may look so by chance.
func unfilled(value string, secret bool) string {
	found := mark.FindString(value)
	if secret && found != value {
		return ""
	}
	return found
}

// javaTrim is Java's String.trim: everything up to the blank in the code table goes from both ends, and nothing else.
func javaTrim(text string) string {
	return strings.TrimFunc(text, func(c rune) bool { return c <= ' ' })
}
