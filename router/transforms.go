package router

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/javaregex"
)

// Transforms are those of Kafka Connect's own that stand behind the Event Router
// in a connector's chain: they change the topic and the headers of every record.
// Like a Router they belong to one goroutine. Nil is the empty chain.
type Transforms struct{ chain []transform }

// transform changes a record.
type transform func(rec *Record) error

// Apply runs rec through the chain. It allocates nothing for topics it has seen.
func (t *Transforms) Apply(rec *Record) error {
	if t == nil {
		return nil
	}
	for _, one := range t.chain {
		if err := one(rec); err != nil {
			return fmt.Errorf("%s: %w", repair.Option(TransformsOption), err)
		}
	}
	return nil
}

// TransformsOption is the option that holds Transforms as text.
const TransformsOption = "transforms.after"

// ParseTransforms reads chains that follow each other, each as the option transforms.after has it: a JSON list of
// objects with a transform's options, as Kafka Connect calls them, and its class without the package as type:
//
//	[{"type": "RegexRouter", "regex": "...", "replacement": "..."},
//	 {"type": "DropHeaders", "headers": "a,b"},
//	 {"type": "InsertHeader", "header": "...", "value.literal": "..."}]
//
// each also with if.topic or unless.topic, a Java regular expression for the whole topic as the transforms before have
// left it. header is the converter of headers. Empty texts are the nil chain.
func ParseTransforms(header schema.Converter, texts ...string) (*Transforms, error) {
	t := &Transforms{}
	for _, text := range texts {
		var list []map[string]string
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		if err := json.Unmarshal([]byte(text), &list); err != nil {
			return nil, fmt.Errorf(`%s: write a list as [{"type": "DropHeaders", "headers": "a,b"}]: %w`, repair.Option(TransformsOption), err)
		}
		for _, args := range list {
			one, err := newTransform(args, header)
			if err != nil {
				return nil, fmt.Errorf("%s: %s: %w", repair.Option(TransformsOption), args["type"], err)
			}
			t.chain = append(t.chain, one)
		}
	}
	if len(t.chain) == 0 {
		return nil, nil
	}
	return t, nil
}

// FormatTransforms writes a chain so that ParseTransforms reads the same.
func FormatTransforms(chain ...map[string]string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // people read it
	if err := e.Encode(chain); err != nil {
		panic("router: " + err.Error()) // texts always have a form
	}
	return strings.TrimSpace(b.String())
}

// ServerTransforms is the chain that makes records as Debezium Server sends them before 3.7.
const ServerTransforms = `[{"type": "DebeziumServer"}]`

// server leaves out what Debezium Server does: the explicit partition, and any time but that of sending.
func server(rec *Record) error {
	rec.Partition = ByKey
	return server37(rec)
}

// server37 is Debezium Server since 3.7, which keeps the explicit partition.
func server37(rec *Record) error {
	rec.Timestamp, rec.ClockTimestamp = time.Now().UnixMilli(), true
	return nil
}

// newTransform makes a transform of its options.
func newTransform(args map[string]string, header schema.Converter) (transform, error) {
	makers := map[string]struct {
		options []string
		build   func() (transform, error)
	}{
		"RegexRouter":  {[]string{"regex", "replacement"}, func() (transform, error) { return rename(args["regex"], args["replacement"]) }},
		"DropHeaders":  {[]string{"headers"}, func() (transform, error) { return drop(args["headers"]) }},
		"InsertHeader": {[]string{"header", "value.literal"}, func() (transform, error) { return insert(args["header"], args["value.literal"], header) }},
	}
	if args["type"] == "DebeziumServer" {
		if args["version"] == "3.7" {
			return server37, nil
		}
		return server, nil
	}
	maker, ok := makers[args["type"]]
	if !ok {
		return nil, errors.New("the supported transforms are RegexRouter, DropHeaders and InsertHeader")
	}
	for name := range args {
		if name != "type" && name != IfTopic && name != UnlessTopic && !slices.Contains(maker.options, name) {
			return nil, fmt.Errorf("unknown option %s; the options are %s", name, strings.Join(maker.options, ", "))
		}
	}
	for _, name := range maker.options {
		if _, ok := args[name]; !ok {
			return nil, fmt.Errorf("%s is missing", name)
		}
	}
	out, err := maker.build()
	for _, name := range []string{IfTopic, UnlessTopic} {
		if pattern, set := args[name]; set && err == nil {
			out, err = conditional(out, pattern, name == IfTopic)
		}
	}
	return out, err
}

// rename is RegexRouter, which the Event Router names topics with too.
func rename(regex, replacement string) (transform, error) {
	t, err := newTopics("", regex, replacement)
	return func(rec *Record) (err error) {
		rec.Topic, err = t.topic([]byte(rec.Topic))
		return err
	}, err
}

// drop is DropHeaders: every header of one of the names goes.
func drop(list string) (transform, error) {
	names := map[string]bool{}
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names[name] = true
		}
	}
	if len(names) == 0 {
		return nil, errors.New("headers is empty")
	}
	return func(rec *Record) error {
		rec.Headers = slices.DeleteFunc(rec.Headers, func(h Header) bool { return names[h.Key] })
		return nil
	}, nil
}

// insert is InsertHeader: one more header, behind the others.
func insert(name, text string, converter schema.Converter) (transform, error) {
	if name == "" {
		return nil, errors.New("header is empty")
	}
	s, v, err := literal(text)
	if err != nil {
		return nil, err
	}
	enc, err := converter.Bind(s)
	if err != nil {
		return nil, err
	}
	value, _, err := enc.Encode(v, nil)
	return func(rec *Record) error {
		rec.dropMember(name)
		rec.Headers = append(rec.Headers, Header{Key: name, Value: value})
		return nil
	}, err
}

var errLiteral = errors.New("unsupported value.literal: Kafka Connect would parse it as a list, map, date, null or decimal; use text, an integer, true or false")

// literal is the value with the type that Connect sees in it by its look
// (Values.parseString): true and false are booleans, a whole number has the
// smallest integer type that holds it, what begins like a number, a list or a map
// may become one, and the rest is text. Where the outcome is not plain to see it
// is an error.
func literal(text string) (*schema.Schema, schema.Value, error) {
	v := schema.Value{Type: schema.TypeString, Bytes: []byte(text)}
	word := strings.TrimSpace(text)
	switch first, _ := utf8.DecodeRuneInString(word); {
	case word == "true":
		v = schema.Value{Type: schema.TypeBoolean, Int: 1}
	case word == "false":
		v = schema.Value{Type: schema.TypeBoolean}
	case word == "null" || first == '[' || first == '{':
		return nil, v, errLiteral
	case unicode.IsDigit(first) || first == '+' || first == '-':
		n, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return nil, v, errLiteral
		}
		v = schema.Value{Type: integerType(n), Int: n}
	}
	return &schema.Schema{Type: v.Type}, v, nil
}

// integerType is the smallest type that holds n.
func integerType(n int64) schema.Type {
	switch {
	case n >= math.MinInt8 && n <= math.MaxInt8:
		return schema.TypeInt8
	case n >= math.MinInt16 && n <= math.MaxInt16:
		return schema.TypeInt16
	case n >= math.MinInt32 && n <= math.MaxInt32:
		return schema.TypeInt32
	}
	return schema.TypeInt64
}

// The conditions of a transform: Connect's predicate TopicNameMatches, and its
// negation.
const (
	IfTopic     = "if.topic"
	UnlessTopic = "unless.topic"
)

// conditional runs a transform for the topics that match, or for the others.
func conditional(inner transform, pattern string, want bool) (transform, error) {
	re, err := javaregex.Compile(pattern)
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	return func(rec *Record) error {
		matches, ok := known[rec.Topic]
		if !ok {
			var err error
			if matches, err = re.Matches(rec.Topic); err != nil {
				return err
			}
			if len(known) < maxTopics {
				known[rec.Topic] = matches
			}
		}
		if matches != want {
			return nil
		}
		return inner(rec)
	}, nil
}
