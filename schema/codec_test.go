package schema_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema"
)

// Expected texts are what Debezium 3.7.1 wrote for the same values (recorded
// end to end), unless a case says otherwise.

var (
	simple     = schema.Converter{Name: "simple"}
	jsonPlain  = schema.Converter{Name: "json"}
	jsonSchema = schema.Converter{Name: "json", SchemasEnable: true}
)

// column makes a column "c" of a built-in type.
func column(oid uint32, mod int32) schema.Column {
	return schema.Column{Name: "c", TypeOID: oid, TypeMod: mod}
}

// user makes a column of a type that is not built in.
func user(info schema.TypeInfo) schema.Column {
	return schema.Column{Name: "c", TypeOID: 16500, TypeMod: -1, Type: &info}
}

func array(oid uint32) schema.Column { return column(oid, -1) }

func numeric(precision, scale int32) int32 { return precision<<16 | scale&0x7FF + 4 }

// encode writes a value of the column; "null" stands for null bytes, too.
func encode(t *testing.T, col schema.Column, opt schema.TypeOptions, conv schema.Converter, text string) string {
	t.Helper()
	c, err := schema.Bind(&col, opt)
	if err != nil {
		t.Fatalf("bind: %v", err)
	}
	e, err := conv.Bind(c.Schema)
	if err != nil {
		t.Fatalf("bind converter %s: %v", conv.Name, err)
	}
	v, buf, err := c.Decode(schema.Datum{Kind: schema.Text, Bytes: []byte(text)}, []byte("scratch"))
	if err != nil {
		t.Fatalf("decode %q: %v", text, err)
	}
	out, _, err := e.Encode(v, buf)
	if err != nil {
		t.Fatalf("encode: %v", err)
	}
	if out == nil {
		return "null"
	}
	return string(out)
}

// enum is the enum of the recorded cases.
var enum = schema.TypeInfo{Name: "mood", Kind: 'e', Labels: []string{"sad", "ok", "very happy", `ü,"`}}

func TestValues(t *testing.T) {
	t.Parallel()
	for _, tc := range valueCases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			if got := encode(t, tc.col, tc.opt, simple, tc.text); got != tc.head {
				t.Errorf("header %s, want %s", got, tc.head)
			}
			if got := encode(t, tc.col, tc.opt, jsonPlain, tc.text); got != tc.json {
				t.Errorf("JSON %s, want %s", got, tc.json)
			}
		})
	}
}

func TestSchemas(t *testing.T) {
	t.Parallel()
	def := schema.DefaultTypeOptions()
	inner := user(enum)
	text := "f"
	cases := []struct {
		name string
		col  schema.Column
		opt  schema.TypeOptions
		text string
		want string
	}{
		{"not null", schema.Column{Name: "c", TypeOID: 2950, TypeMod: -1, NotNull: true}, def, "a",
			`{"schema":{"type":"string","optional":false,"name":"io.debezium.data.Uuid","version":1},"payload":"a"}`},
		{"default", schema.Column{Name: "c", TypeOID: 16, TypeMod: -1, Default: &text}, def, "t",
			`{"schema":{"type":"boolean","optional":true,"default":false},"payload":true}`},
		{"decimal", column(1700, numeric(10, 2)), def, "1.00",
			`{"schema":{"type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decimal","version":1,"parameters":{"scale":"2","connect.decimal.precision":"10"}},"payload":"ZA=="}`},
		{"numeric", column(1700, -1), def, "1",
			`{"schema":{"type":"struct","fields":[{"type":"int32","optional":false,"field":"scale"},{"type":"bytes","optional":false,"field":"value"}],"optional":true,"name":"io.debezium.data.VariableScaleDecimal","version":1,"doc":"Variable scaled decimal"},"payload":{"scale":0,"value":"AQ=="}}`},
		{"negative scale", column(1700, numeric(5, -2)), schema.TypeOptions{DecimalHandling: "double"}, "100",
			`{"schema":{"type":"double","optional":true},"payload":100.0}`},
		{"money", column(790, -1), schema.TypeOptions{MoneyFractionDigits: 3}, "$1.00",
			`{"schema":{"type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decimal","version":1,"parameters":{"scale":"3"}},"payload":"A+g="}`},
		{"enum", user(enum), def, "ok",
			`{"schema":{"type":"string","optional":true,"name":"io.debezium.data.Enum","version":1,"parameters":{"allowed":"sad,ok,very happy,ü,\""}},"payload":"ok"}`},
		{"enum[]", user(schema.TypeInfo{Name: "_mood", Kind: 'b', Elem: &inner}), def, "{}",
			`{"schema":{"type":"array","items":{"type":"string","optional":false,"name":"io.debezium.data.Enum","version":1,"parameters":{"allowed":"sad,ok,very happy,ü,\""}},"optional":true},"payload":[]}`},
		{"tsvector[]", column(3643, -1), def, "{'fat':1}",
			`{"schema":{"type":"array","items":{"type":"string","optional":false,"name":"io.debezium.data.Tsvector","version":1},"optional":true},"payload":["'fat':1"]}`},
		{"pg_lsn[]", column(3221, -1), withUnknown, "{}",
			`{"schema":{"type":"array","items":{"type":"bytes","optional":false},"optional":true},"payload":[]}`},
		{"pg_lsn[] hex", column(3221, -1), unknownHex, "{}",
			`{"schema":{"type":"array","items":{"type":"string","optional":false},"optional":true},"payload":[]}`},
		{"bit(8)", column(1560, 8), def, "1",
			`{"schema":{"type":"bytes","optional":true,"name":"io.debezium.data.Bits","version":1,"parameters":{"length":"8"}},"payload":"AQ=="}`},
		{"varbit", column(1562, -1), def, "",
			`{"schema":{"type":"bytes","optional":true,"name":"io.debezium.data.Bits","version":1,"parameters":{"length":"2147483647"}},"payload":""}`},
		{"hstore map", user(schema.TypeInfo{Name: "hstore", Kind: 'b'}), schema.TypeOptions{HStoreHandling: "map"}, "",
			`{"schema":{"type":"map","keys":{"type":"string","optional":false},"values":{"type":"string","optional":true},"optional":true},"payload":{}}`},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			if got := encode(t, tc.col, tc.opt, jsonSchema, tc.text); got != tc.want {
				t.Errorf("got  %s\nwant %s", got, tc.want)
			}
		})
	}
}

func TestRefusedTypes(t *testing.T) {
	t.Parallel()
	base := column(25, -1)
	inner := user(schema.TypeInfo{Name: "dtext", Kind: 'd', Base: &base})
	cases := []struct {
		name    string
		col     schema.Column
		omitted bool
		want    string
	}{
		{"line", column(628, -1), false, "line"},
		{"multirange", column(4451, -1), true, "int4multirange"},
		{"money[]", column(791, -1), true, "money[]"},
		{"line[]", column(629, -1), false, "line[]"},
		{"composite", user(schema.TypeInfo{Name: "pair", Kind: 'c'}), true, "pair"},
		{"array of a domain", user(schema.TypeInfo{Name: "_dtext", Kind: 'b', Elem: &inner}), true, "_dtext"},
		{"bit[]", column(1561, -1), false, "bit[]"},
		{"geometry", user(schema.TypeInfo{Name: "geometry", Kind: 'b'}), false, "geometry"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			_, err := schema.Bind(&tc.col, schema.DefaultTypeOptions())
			var u *schema.UnsupportedError
			if !errors.As(err, &u) {
				t.Fatalf("got %v, want an UnsupportedError", err)
			}
			if u.Omitted != tc.omitted || u.Type != tc.want || !strings.Contains(err.Error(), `"c"`) {
				t.Errorf("got %+v (%v), want type %s, omitted %v", u, err, tc.want, tc.omitted)
			}
		})
	}
}

func TestBadText(t *testing.T) {
	t.Parallel()
	cases := []struct {
		oid  uint32
		mod  int32
		text string
	}{
		{16, -1, "true"}, {23, -1, "1x"}, {23, -1, ""}, {23, -1, "-"}, {20, -1, "9223372036854775808"}, {701, -1, "one"},
		{1700, -1, "1e5"}, {1700, -1, ""}, {1700, numeric(10, 2), "1.234"}, {17, -1, `\xabc`}, {17, -1, `\9`},
		{1082, -1, "2024-2-9"}, {1082, -1, "2024-13-01"}, {1083, -1, "11:51"}, {1083, -1, "11:51:02.1234567"},
		{1114, -1, "2024-01-01 00:00"}, {1184, -1, "2024-01-01 00:00:00 CET"},
		{1186, -1, "1 fortnight"}, {1560, 8, "2"},
		{1009, -1, "a,b"}, {1009, -1, "{a"}, {1009, -1, `{"a}`}, {1009, -1, "{a,}"}, {1007, -1, "{x}"}, {1007, -1, "{{1,2}"},
	}
	for _, tc := range cases {
		col := column(tc.oid, tc.mod)
		c, err := schema.Bind(&col, schema.DefaultTypeOptions())
		if err != nil {
			t.Fatal(err)
		}
		v, _, err := c.Decode(schema.Datum{Kind: schema.Text, Bytes: []byte(tc.text)}, nil)
		if err == nil {
			t.Errorf("%s %q: read as %+v", col.TypeText(), tc.text, v)
			continue
		}
		if len(tc.text) > 2 && strings.Contains(err.Error(), tc.text) {
			t.Errorf("%s: the value shows in the error: %v", col.TypeText(), err)
		}
	}
}

// TestNoForm: what Debezium would send as null or as another number is an error that says so.
func TestNoForm(t *testing.T) {
	t.Parallel()
	const far = "too far from 1970"
	cases := []struct {
		name string
		col  schema.Column
		opt  schema.TypeOptions
		text string
		want string
	}{
		{"micros", column(1114, -1), defaults, "294276-12-31 23:59:59.999999", far},
		{"micros of four digits", column(1114, 4), defaults, "294277-01-01 00:00:00", far},
		{"nanos", column(1114, -1), nanoTimes, "2262-04-11 23:47:16.854776", far},
		{"nanos BC", column(1114, -1), nanoTimes, "0001-01-01 00:00:00 BC", far},
		{"numeric NaN", column(1700, -1), defaults, "NaN", "cannot hold NaN"},
		{"numeric(10,2) infinity", column(1700, numeric(10, 2)), defaults, "-Infinity", "cannot hold NaN"},
		{"numeric[] with NaN", array(1231), defaults, "{1,NaN}", "cannot hold NaN"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c, err := schema.Bind(&tc.col, tc.opt)
			if err != nil {
				t.Fatal(err)
			}
			v, _, err := c.Decode(schema.Datum{Kind: schema.Text, Bytes: []byte(tc.text)}, nil)
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("read as %+v, %v, want an error that says %q", v, err, tc.want)
			}
		})
	}
}

func TestNullAndDefault(t *testing.T) {
	t.Parallel()
	seven := "7"
	col := schema.Column{Name: "c", TypeOID: 23, TypeMod: -1, Default: &seven}
	c, err := schema.Bind(&col, schema.DefaultTypeOptions())
	if err != nil {
		t.Fatal(err)
	}
	v, _, err := c.Decode(schema.Datum{}, nil)
	if err != nil || !v.IsNull() {
		t.Errorf("NULL reads as %+v, %v, want null", v, err)
	}
	if _, _, err := c.Decode(schema.Datum{Kind: schema.Unchanged}, nil); err == nil {
		t.Error("an unchanged value was accepted")
	}
	nan := schema.Column{Name: "n", TypeOID: 1700, TypeMod: -1, NotNull: true}
	if c, err = schema.Bind(&nan, schema.DefaultTypeOptions()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.Decode(schema.Datum{Kind: schema.Text, Bytes: []byte("NaN")}, nil); err == nil {
		t.Error("NaN in a NOT NULL decimal column was accepted")
	}
}
