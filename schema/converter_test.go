package schema_test

import (
	"encoding/json"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/outbox-relay/outbox-relay/schema"
	_ "github.com/outbox-relay/outbox-relay/test/harness/testenv" // for a fixed seed
)

func TestStringConverter(t *testing.T) {
	t.Parallel()
	str := schema.Converter{Name: "string"}
	hstore := user(schema.TypeInfo{Name: "hstore", Kind: 'b'})
	asMap := schema.TypeOptions{HStoreHandling: "map"}
	cases := []struct {
		name string
		col  schema.Column
		opt  schema.TypeOptions
		text string
		want string
	}{
		{"int", column(23, -1), schema.TypeOptions{}, "7", "7"},
		{"bool", column(16, -1), schema.TypeOptions{}, "f", "false"},
		{"float", column(701, -1), schema.TypeOptions{}, "100", "100.0"},
		{"decimal", column(1700, numeric(10, 2)), schema.TypeOptions{}, "100.50", "100.50"},
		{"text", column(25, -1), schema.TypeOptions{}, "a b", "a b"},
		{"empty", column(25, -1), schema.TypeOptions{}, "", ""},
		{"bytea is its bytes", column(17, -1), schema.TypeOptions{}, `\x6869`, "hi"},
		{"array", column(1009, -1), schema.TypeOptions{}, `{a,NULL,"b c"}`, "[a, null, b c]"},
		{"bytea in an array", column(1001, -1), schema.TypeOptions{}, `{"\\x6869"}`, "[java.nio.HeapByteBuffer[pos=0 lim=2 cap=2]]"},
		{"map", hstore, asMap, `"a"=>"1", "b"=>NULL`, "{a=1, b=null}"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			if got := encode(t, tc.col, tc.opt, str, tc.text); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestConverterRefuses(t *testing.T) {
	t.Parallel()
	binary := schema.Converter{Name: "binary"}
	cases := []struct {
		name string
		conv schema.Converter
		col  schema.Column
		opt  schema.TypeOptions
		want string
	}{
		{"string and numeric", schema.Converter{Name: "string"}, column(1700, -1), schema.TypeOptions{}, "VariableScaleDecimal differently in each run"},
		{"string and numeric[]", schema.Converter{Name: "string"}, column(1231, -1), schema.TypeOptions{}, "VariableScaleDecimal"},
		{"string and bits", schema.Converter{Name: "string"}, column(1560, 8), schema.TypeOptions{}, "Bits"},
		{"string and connect's time", schema.Converter{Name: "string"}, column(1114, -1), connectTimes, "connect.data.Timestamp in the time zone of the machine"},
		{"bytearray and text", schema.Converter{Name: "bytearray"}, column(25, -1), schema.TypeOptions{}, "bytea only"},
		{"binary and text", binary, column(25, -1), schema.TypeOptions{}, "delegate"},
		{"binary twice", schema.Converter{Name: "binary", Delegate: &binary}, column(25, -1), schema.TypeOptions{}, "cannot delegate"},
		{"protobuf", schema.Converter{Name: "protobuf"}, column(25, -1), schema.TypeOptions{}, "not one of"},
		{"decimal format", schema.Converter{Name: "json", DecimalFormat: "x"}, column(25, -1), schema.TypeOptions{}, "decimal.format"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c, err := schema.Bind(&tc.col, tc.opt)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := tc.conv.Bind(c.Schema); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want an error with %q", err, tc.want)
			}
		})
	}
}

func TestBinaryConverters(t *testing.T) {
	t.Parallel()
	jsonDelegate := schema.Converter{Name: "binary", Delegate: &jsonPlain}
	if got := encode(t, column(17, -1), schema.TypeOptions{}, jsonDelegate, `\x6869`); got != "hi" {
		t.Errorf("bytea: got %q", got)
	}
	if got := encode(t, column(25, -1), schema.TypeOptions{}, jsonDelegate, `x`); got != `"x"` {
		t.Errorf("delegated text: got %q", got)
	}
	if got := encode(t, column(17, -1), schema.TypeOptions{}, schema.Converter{Name: "bytearray"}, `\x`); got != "" {
		t.Errorf("empty bytea: got %q", got)
	}
	numericFormat := schema.Converter{Name: "json", DecimalFormat: "NUMERIC"}
	if got := encode(t, column(1700, numeric(38, 10)), schema.TypeOptions{}, numericFormat, "-12.3400000000"); got != "-12.3400000000" {
		t.Errorf("numeric decimal: got %q", got)
	}
}

// TestJSONStringsReadBack checks the escaping against Go's own reader.
func TestJSONStringsReadBack(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		text := rapid.String().Draw(rt, "text")
		var back string
		got := encode(t, column(25, -1), schema.TypeOptions{}, jsonPlain, text)
		if err := json.Unmarshal([]byte(got), &back); err != nil || back != text {
			rt.Fatalf("%q became %s, which reads as %q (%v)", text, got, back, err)
		}
	})
}
