package compat_test

import ()

// expanding compares expanded JSON. Debezium fails at JSON that it cannot expand, unless the converter is
// StringConverter.
func expanding() []configuration {
	expand := func(name string, more ...options) configuration {
		c := configuration{name: name, options: join(append(more, options{"table.expand.json.payload": "true"})...)}
		for _, sql := range []string{"json", "jsonb", "text"} {
			c.tables = append(c.tables, table{name: "outbox_" + sql, payload: kind{sql: sql, edges: expandable}})
		}
		return c
	}
	return []configuration{
		expand("expand-json", asJSON),
		expand("expand-null", asSchemas, options{"table.json.payload.null.behavior": "optional_bytes"}),
		expand("expand-envelope", asSchemas, options{"table.fields.additional.placement": "type:envelope"}),
		expand("expand-avro", asJSON, options{"transforms.outbox.field.name.adjustment.mode": "avro"}),
		expand("expand-arrays", asSchemas, options{"table.json.payload.empty.array.behavior": "optional_string"}),
	}
}

// expandable are documents that Debezium can expand.
var expandable = []string{
	`{}`, `{"a": 1, "b": 2.5, "c": "x", "d": true, "e": null, "f": {}}`, `{"deep": {"er": {"est": [{"a": 1}, {"a": 2, "b": "x"}]}}}`,
	`{"list": [1, 2], "texts": ["a", "é😀"], "empty": [], "nested": [[1], [2]]}`, `{"x.y": 1, "sp ace": 2, "1st": 3, "ü": 4, "": 5, "a-b": 6}`,
	`{"items": [{"price": {"cents": 100}}, null, {"price": {"cents": 200, "discount": 50}}], "grid": [[], [{"a": 1}], [{"b": 2}]]}`,
	`{"mixed": [1, "x"]}`, `{"int": 2147483648, "small": -2147483648, "frac": 0.1, "exp": 1.5e10, "neg": -0.0}`, `"text"`, `1`, `null`, `true`, `""`, `1.5`,
}
