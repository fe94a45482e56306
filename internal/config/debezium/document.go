package debezium

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

var (
	errTemplate = errors.New("this looks like a template that has not been rendered; pass the output of helm template")
	errTree     = errors.New("nested Debezium Server options are not supported; pass application.properties, which Debezium's operator stores in a ConfigMap")
	errNothing  = errors.New("no connector configuration found; export one from Kafka Connect with GET /connectors/NAME, or write the relay's own options as name=value")
	errComment  = errors.New("a semicolon does not start a comment in a properties file, so Java reads it as part of a key; remove it, or use #")
)

// syntax is how a file is written.
type syntax int

const (
	propertiesSyntax syntax = iota // also lines of NAME=value
	jsonSyntax
	yamlSyntax
)

var (
	comment    = regexp.MustCompile(`^\s*([#!].*)?$`)
	assignment = regexp.MustCompile(`^([^\s=:]+(\s*=|:[^\s\p{Z}])|[A-Za-z_]\w*$|[\w-]+(\.[\w-]+)+\s+[^\s:]+$)`)
)

// syntaxOf tells how the content is written, by its first line that is no comment: name=value, name:value without a
// blank, or a name with dots and a value, is a property.
func syntaxOf(content []byte) syntax {
	for line := range bytes.Lines(content) {
		line = bytes.TrimSpace(line)
		switch {
		case comment.Match(line):
		case line[0] == '{' && !bytes.HasPrefix(line, []byte("{{")), line[0] == '[',
			bytes.HasPrefix(line, []byte("/*")), bytes.HasPrefix(line, []byte("//")) && bytes.Contains(content, []byte(`":`)):
			return jsonSyntax
		case line[0] == ';', bytes.HasPrefix(line, []byte("export ")), assignment.Match(line):
			return propertiesSyntax
		default:
			return yamlSyntax
		}
	}
	return propertiesSyntax
}

func (f *finder) fail(err error) {
	if f.err == nil {
		f.err = err
	}
}

// read looks for parts in a text that begins behind line offset of the file.
func (f *finder) read(content []byte, offset int) {
	switch syntaxOf(content) {
	case propertiesSyntax:
		settings, err := f.properties(content, offset)
		if err != nil {
			f.fail(err)
			return
		}
		f.take("", settings)
	case jsonSyntax:
		doc, err := parseJSON(content)
		if err != nil {
			f.fail(err)
			return
		}
		f.shift(doc, offset)
		f.walk(doc, "")
	case yamlSyntax:
		f.readYAML(content, offset)
	}
}

func (f *finder) readYAML(content []byte, offset int) {
	if line := lineOf(pastedSpace, content); line > 0 { // YAML would read it as part of a key or value.
		f.fail(fmt.Errorf("line %d: replace the non-breaking space with a space", line))
		return
	}
	for dec := yaml.NewDecoder(bytes.NewReader(content)); ; {
		var doc yaml.Node
		err := dec.Decode(&doc)
		switch {
		case errors.Is(err, io.EOF):
			return
		case err != nil && bytes.Contains(content, []byte("{{")):
			f.fail(errTemplate)
			return
		case err != nil:
			f.fail(explainYAML(err, content))
			return
		}
		f.shift(&doc, offset)
		if err := f.checkLimits(&doc, 0, 0); err != nil {
			f.fail(err)
			return
		}
		f.walk(&doc, "")
	}
}

var (
	yamlLine    = regexp.MustCompile(`line \d+: `)
	pastedSpace = regexp.MustCompile(`(?m)^[ -]*(?:[\w./-]+: *)?\x{a0}`)
	codeFence   = regexp.MustCompile("(?m)^```")
	tabIndent   = regexp.MustCompile(`(?m)^ *\t`)
)

// lineOf returns the line of the first match, or 0.
func lineOf(pattern *regexp.Regexp, content []byte) int {
	match := pattern.FindIndex(content)
	if match == nil {
		return 0
	}
	return 1 + bytes.Count(content[:match[0]], []byte("\n"))
}

// explainYAML keeps only the line of the parser's error, because the rest may quote a secret.
func explainYAML(err error, content []byte) error {
	if line := lineOf(codeFence, content); line > 0 {
		return fmt.Errorf("line %d: remove the Markdown code fence", line)
	}
	if line := lineOf(tabIndent, content); line > 0 {
		return fmt.Errorf("line %d: invalid YAML: indent with spaces, not tabs", line)
	}
	return fmt.Errorf("%sinvalid YAML; check its indentation and quotes", yamlLine.FindString(err.Error()))
}

// shift makes the lines of a text within a file those of the file.
func (f *finder) shift(n *yaml.Node, offset int) {
	if offset == 0 {
		return
	}
	n.Line += offset
	for _, child := range n.Content {
		f.shift(child, offset)
	}
}

// field is a key of a map with its value.
type field struct {
	name  string
	line  int
	value *yaml.Node
}

// fields are those of a map in the order of the file; a name may be there twice, and the last one counts, as in Java.
type fields []field

// fields reads a map; of anything else there are none. What it takes over by << is weaker than its own, so it comes first.
func (f *finder) fields(n *yaml.Node) fields { return f.appendFields(nil, n) }

func (f *finder) appendFields(out fields, n *yaml.Node) fields {
	if n.Kind != yaml.MappingNode {
		return out
	}
	var own fields
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], target(n.Content[i+1])
		switch {
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			for _, item := range slices.Backward(value.Content) { // the first is the strongest
				out = f.appendFields(out, target(item))
			}
		case key.Tag == "!!merge":
			out = f.appendFields(out, value)
		case key.Kind != yaml.ScalarNode:
			f.fail(errTemplate)
		default:
			own = append(own, field{key.Value, key.Line, value})
		}
	}
	return append(out, own...)
}

// target follows an alias.
func target(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func (fs fields) get(name string) *yaml.Node {
	out := &yaml.Node{}
	for _, f := range fs {
		if f.name == name {
			out = f.value
		}
	}
	return out
}

// text is a field's word or number, or "".
func (fs fields) text(name string) string {
	if n := fs.get(name); n.Kind == yaml.ScalarNode {
		return scalarText(n)
	}
	return ""
}

func (f *finder) source(line int, key string) options.Source {
	return options.Source{Kind: options.File, Where: f.file, Line: line, Key: key}
}

// notScalar is why the value of a map or list is missing.
const notScalar = "the value must be a string or a number, not a map or a list"

// settings are the keys of a map with their words and numbers.
func (f *finder) settings(fields fields) []setting {
	var out []setting
	for _, x := range fields {
		s := setting{key: x.name, src: f.source(x.line, x.name)}
		switch {
		case x.value.Kind != yaml.ScalarNode:
			s.missing = notScalar
		case x.value.Tag == "!!null": // as if it were not there
			continue
		default:
			s.value = scalarText(x.value)
		}
		out = append(out, s)
	}
	return out
}

// scalarText is a scalar's text. Kubernetes reads YAML 1.1, where yes and on are booleans.
func scalarText(n *yaml.Node) string {
	if n.Style == 0 {
		switch strings.ToLower(n.Value) {
		case "yes", "on":
			return "true"
		case "no", "off":
			return "false"
		}
	}
	return n.Value
}

// undouble undoes the doubling of dollars by which compose files keep them.
func undouble(n *yaml.Node) {
	n.Value = strings.ReplaceAll(n.Value, "$$", "$")
	for _, child := range n.Content {
		undouble(child)
	}
}
