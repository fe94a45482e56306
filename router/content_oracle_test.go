package router_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"testing"

	twmb "github.com/twmb/avro"

	"github.com/outbox-relay/outbox-relay/router"
)

// This file reads records as consumers do. It shares no code with the converters.

func decodeJSON(text []byte) (tree any, err error) {
	if !json.Valid(text) {
		return nil, errors.New("invalid JSON")
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	err = decoder.Decode(&tree)
	return tree, err
}

func readJSONRecord(rec *router.Record) (any, error) { return decodeJSON(rec.Value) }

func readJSONRecordWithSchema(rec *router.Record) (any, error) {
	tree, err := decodeJSON(rec.Value)
	return payloadOf(tree), err
}

func payloadOf(wrapper any) any {
	members, _ := wrapper.(map[string]any)
	return members["payload"]
}

func readAvroRecord(rec *router.Record) (tree any, err error) {
	s, err := twmb.Parse(rec.ValueSchema.Text, twmb.WithLaxNames(nil))
	if err != nil {
		return nil, err
	}
	const frame = 5
	rest, err := s.Decode(rec.Value[frame:], &tree)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes are left", len(rest))
	}
	return tree, err
}

// untyped is a scalar that the string converter has printed.
type untyped string

// readStringRecord reads Struct{a=1,b=[x, y]}, for which there is no library. Strings must not contain its delimiters.
func readStringRecord(rec *router.Record) (any, error) {
	tree, rest := readPrinted(string(rec.Value))
	if rest != "" {
		return nil, fmt.Errorf("%q is left", rest)
	}
	return tree, nil
}

func readPrinted(text string) (tree any, rest string) {
	if rest, ok := strings.CutPrefix(text, "Struct{"); ok {
		members := map[string]any{}
		for rest[0] != '}' {
			name, value, _ := strings.Cut(strings.TrimPrefix(rest, ","), "=")
			members[name], rest = readPrinted(value)
		}
		return members, rest[1:]
	}
	if rest, ok := strings.CutPrefix(text, "["); ok {
		var elements []any
		for rest[0] != ']' {
			tree, rest = readPrinted(strings.TrimPrefix(rest, ", "))
			elements = append(elements, tree)
		}
		return elements, rest[1:]
	}
	end := strings.IndexAny(text, ",]}")
	return untyped(text[:end]), text[end:]
}

// printsUnambiguously reports whether readStringRecord can read a payload back.
func printsUnambiguously(tree any) bool {
	switch v := tree.(type) {
	case string:
		return v != "" && !strings.ContainsAny(v, "{}[],=")
	case []any:
		for _, element := range v {
			if !printsUnambiguously(element) {
				return false
			}
		}
	case map[string]any:
		for name, member := range v {
			if !printsUnambiguously(name) || !printsUnambiguously(member) {
				return false
			}
		}
	}
	return true
}

var (
	notAlphanumeric = regexp.MustCompile(`[^A-Za-z0-9]`)
	leadingDigit    = regexp.MustCompile(`^[0-9]`)
	escapedInAvro   = regexp.MustCompile(`^[0-9]|[^A-Za-z0-9]`)
)

// contentOracle knows the changes that are the purpose of an option.
type contentOracle struct {
	adjustment       string
	keepsEmptyArrays bool
}

func (o contentOracle) fieldName(name string) string {
	switch o.adjustment {
	case "avro":
		return leadingDigit.ReplaceAllString(notAlphanumeric.ReplaceAllString(name, "_"), "_$0")
	case "avro_unicode":
		return escapedInAvro.ReplaceAllStringFunc(name, func(c string) string { return fmt.Sprintf("_u%04x", []rune(c)[0]) })
	}
	return name
}

// omits reports whether a member may be missing from the record.
func (o contentOracle) omits(member any) bool {
	elements, isArray := member.([]any)
	return member == nil || (isArray && len(elements) == 0 && !o.keepsEmptyArrays)
}

// fieldHasValue reports whether a member that must arrive gets the same field name as name.
func (o contentOracle) fieldHasValue(members map[string]any, name string) bool {
	for other, member := range members {
		if o.fieldName(other) == o.fieldName(name) && !o.omits(member) {
			return true
		}
	}
	return false
}

// find reports the non-null values of want that got does not have at the same path.
func (o contentOracle) find(path string, want, got any) (err error) {
	var same bool
	switch want := want.(type) {
	case nil:
		return nil
	case map[string]any:
		var members map[string]any
		members, same = got.(map[string]any)
		for name, member := range want {
			if o.omits(member) && o.fieldHasValue(want, name) {
				continue // the field belongs to that other member, which is checked in its turn
			}
			err = errors.Join(err, o.find(path+"."+name, member, members[o.fieldName(name)]))
		}
	case []any:
		elements, isArray := got.([]any)
		same = len(elements) == len(want) && (isArray || (got == nil && !o.keepsEmptyArrays))
		for i := range min(len(want), len(elements)) {
			err = errors.Join(err, o.find(fmt.Sprintf("%s[%d]", path, i), want[i], elements[i]))
		}
	case json.Number:
		same = sameNumber(want, got)
	default:
		same = got == want || got == untyped(fmt.Sprint(want))
	}
	if !same {
		return fmt.Errorf("%s is %v, want %v", path, got, want)
	}
	return err
}

func sameNumber(want json.Number, got any) bool {
	switch got := got.(type) {
	case float64: // Avro rounds fractions, but not integers
		nearest, _ := want.Float64()
		return got == nearest && strings.ContainsAny(want.String(), ".eE")
	case json.Number, untyped, int32, int64:
		text := fmt.Sprint(got)
		if text == want.String() {
			return true
		}
		a, okA := new(big.Rat).SetString(want.String())
		b, okB := new(big.Rat).SetString(text)
		return okA && okB && a.Cmp(b) == 0
	}
	return false
}

func TestOracleNoticesAValueThatCollidingNamesLose(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		payload          string
		record           string
		keepsEmptyArrays bool
		complete         bool
	}{
		{payload: `{"a-b":[],"a.b":1}`, record: `{"a_b":1}`, complete: true},
		{payload: `{"a-b":[],"a.b":1}`, record: `{"a_b":1}`, keepsEmptyArrays: true},
		{payload: `{"a-b":[],"a.b":1}`, record: `{}`},
		{payload: `{"a-b":[2],"a.b":1}`, record: `{"a_b":1}`},
		{payload: `{"a-b":[],"c":1}`, record: `{"a_b":1,"c":1}`},
	} {
		want, payloadErr := decodeJSON([]byte(test.payload))
		got, recordErr := decodeJSON([]byte(test.record))
		if err := errors.Join(payloadErr, recordErr); err != nil {
			t.Fatal(err)
		}
		oracle := contentOracle{adjustment: "avro", keepsEmptyArrays: test.keepsEmptyArrays}
		if err := oracle.find("$", want, got); (err == nil) != test.complete {
			t.Errorf("%+v: the oracle reports %v", test, err)
		}
	}
}
