package debezium

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// jsonReader builds the tree that the YAML parser would. That parser itself rejects valid
// JSON such as "\/" and surrogate pairs.
type jsonReader struct {
	content []byte
	decoder *json.Decoder
	line    int // of the last token
	counted int // bytes whose line breaks are in line
}

func parseJSON(content []byte) (*yaml.Node, error) {
	if err := checkJSON(content); err != nil {
		return nil, err
	}
	r := jsonReader{content: content, decoder: json.NewDecoder(bytes.NewReader(content)), line: 1}
	r.decoder.UseNumber()
	return r.value(0)
}

func (r *jsonReader) value(depth int) (*yaml.Node, error) {
	token, err := r.decoder.Token()
	if err != nil {
		return nil, err
	}
	end := int(r.decoder.InputOffset())
	r.line += bytes.Count(r.content[r.counted:end], []byte("\n"))
	r.counted = end
	node := &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Line: r.line}
	switch token := token.(type) {
	case json.Delim:
		return node, r.children(node, token, depth)
	case string:
		node.Value = token
	case json.Number:
		node.Value = token.String()
	case bool:
		node.Value = strconv.FormatBool(token)
	default:
		node.Tag = "!!null"
	}
	return node, nil
}

func (r *jsonReader) children(parent *yaml.Node, opening json.Delim, depth int) error {
	if depth == maxDepth {
		return fmt.Errorf("line %d: %w", r.line, errTooDeep)
	}
	parent.Kind = yaml.SequenceNode
	if opening == '{' {
		parent.Kind = yaml.MappingNode
	}
	for r.decoder.More() {
		child, err := r.value(depth + 1)
		if err != nil {
			return err
		}
		parent.Content = append(parent.Content, child)
	}
	_, err := r.decoder.Token()
	return err
}

// checkJSON names the line and cause of a syntax error without quoting the content.
func checkJSON(content []byte) error {
	line := 0
	for text := range bytes.Lines(content) {
		if line++; !utf8.Valid(text) {
			return fmt.Errorf("line %d: invalid JSON: the text is not UTF-8; save the file as UTF-8", line)
		}
	}
	syntax, invalid := errors.AsType[*json.SyntaxError](json.Unmarshal(content, new(json.RawMessage)))
	if !invalid {
		return nil
	}
	at := min(max(int(syntax.Offset), 1), len(content)) - 1
	for !utf8.RuneStart(content[at]) { // The offset follows the whole character.
		at--
	}
	line = 1 + bytes.Count(content[:at], []byte("\n"))
	if strings.Contains(syntax.Error(), "max depth") { // encoding/json's own, higher limit
		return fmt.Errorf("line %d: %w", line, errTooDeep)
	}
	if strings.Contains(syntax.Error(), "unexpected end") {
		return fmt.Errorf("line %d: invalid JSON%s", line, truncatedJSON)
	}
	return fmt.Errorf("line %d: invalid JSON%s", line, jsonCause(content[:at], content[at:]))
}

const truncatedJSON = ": the file is truncated, or its brackets do not match"

func jsonCause(before, rest []byte) string {
	before = bytes.TrimSpace(before)
	first, _ := utf8.DecodeRune(rest)
	switch {
	case bytes.HasPrefix(rest, []byte("//")), bytes.HasPrefix(rest, []byte("/*")), first == '#':
		return ": comments are not allowed; remove the comment"
	case (first == '}' || first == ']') && bytes.HasSuffix(before, []byte(",")):
		return ": remove the comma before the closing bracket"
	case bytes.HasSuffix(before, []byte(`\`)):
		return `: invalid escape; write a backslash as \\`
	case first == '\'' || first == '“' || first == '”':
		return ": strings need straight double quotes"
	case first == '"':
		return ": a comma or colon is missing, or a quote is not escaped"
	case first == '\u00a0':
		return ": replace the non-breaking spaces with spaces"
	case len(bytes.TrimSpace(rest)) <= 1:
		return truncatedJSON
	}
	return ""
}
