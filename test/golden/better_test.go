package golden_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/compat/records"
)

// Exit codes of the relay.
const (
	exitConfiguration = 2
	exitHuman         = 3
)

// outcome is what a case must end in.
type outcome struct {
	records []records.Record
	code    int
	says    string // part of the relay's log
}

// better is what the relay does where Debezium fails or harms data, and where it asks for more. What Debezium had sent before must arrive too.
type better struct {
	reason string   // why it is not as Debezium does it
	args   []string // what the relay must be told in addition
	code   int
	says   string

	more   []records.Record  // arrive after Debezium's own records, in topic and partition of the first of these
	refuse bool              // nothing arrives, not even what Debezium has sent
	values *strings.Replacer // turns Debezium's values into the relay's

	correct func([]records.Record) []records.Record // does that for whole records
}

const nullIsNull = "Debezium sends a column's default in place of a NULL; the relay sends null"

func clearHeaders(headers []records.Header) {
	for i := range headers {
		headers[i].Value = nil
	}
}

// betterCases are all cases that do not end as Debezium has ended them.
var betterCases = map[string]better{
	"envelope": {
		reason: nullIsNull,
		// In the second row, field n has the union's second branch, null, and not its first with the number 5.
		values: strings.NewReplacer("Created\x00\x00\x0a\x00\x08none", "Created\x00\x02\x00\x08none"),
	},
	"incompatible": {
		reason: "both stop at the event that the registry refuses; the relay says which one it is, and what can be done",
		code:   exitHuman, says: `the schema registry rejected the schema of subject \"avro-incompatible.User-value\"`,
	},
	"lookup": {
		reason: "both stop at the event whose schema nobody has registered; the relay says which one it is, and what can be done",
		code:   exitHuman, says: "register a schema for these events under that subject",
	},
	"conv-binary-nodelegate": {
		reason: "Debezium fails at the first row; the table shows at once that the converter cannot take the column",
		code:   exitConfiguration, says: "the binary converter supports bytea only, unless it has a delegate",
	},
	"conv-dbz-bytearray": {
		reason: "Debezium's ByteArrayConverter does not take what its own connector makes of bytea, and fails at the first row",
		code:   exitConfiguration, says: "for bytea, use BinaryDataConverter",
	},
	"conv-header-string": {reason: nullIsNull, correct: func(list []records.Record) []records.Record {
		clearHeaders(list[1].Headers[3:4])
		return list
	}},
	"expand-numbers": {
		reason: "Debezium rounds numbers to doubles; the relay keeps their digits",
		values: strings.NewReplacer(`"Infinity"`, "1e400", "1.0000000000000001E23", "100000000000000000000000.5"),
	},
	"field-missing-key": {
		reason: "Debezium fails at the first row; the table shows at once that the column is missing",
		code:   exitConfiguration, says: `has no column \"nope\"`,
	},
	"null-with-default-quoted": {reason: nullIsNull, correct: func(list []records.Record) []records.Record {
		const optionalString = `{"type":"string","optional":true,"field":"%s"}`
		fields := fmt.Sprintf(strings.Repeat(","+optionalString, 5), "t", "u", "w", "x", "y")
		list[0].Value = []byte(`{"schema":{"type":"struct","fields":[` +
			`{"type":"string","optional":true,"name":"io.debezium.data.Json","version":1,"field":"payload"}` + fields +
			`],"optional":false,"name":"null-with-default-quoted.public.outbox.all.Value"},` +
			`"payload":{"payload":null,"t":null,"u":null,"w":null,"x":null,"y":null}}`)
		clearHeaders(list[0].Headers[1:])
		return list
	}},
	"null-with-default-string": {reason: nullIsNull, correct: func(list []records.Record) []records.Record {
		list[0].Key, list[0].Value = nil, nil // the connector asks for tombstones
		clearHeaders(list[0].Headers[1:])
		return list
	}},
	"op-invalid-value": {
		reason: "both refuse the value; the relay before it connects",
		code:   exitConfiguration, says: `table.op.invalid.behavior: "explode" is not one of warn, error, fatal`,
	},
	"op-truncate-captured": {
		reason: "Debezium hands the truncate to the router, which fails at it; the relay has no use for it",
		more:   []records.Record{row("op-truncate-captured.all", 0, "2", "2", "{}")},
	},
	"payload-key-string-address": {
		reason: "Debezium prints the address of a Java object instead of the value, another one in each run",
		code:   exitConfiguration, says: "differently in each run of Kafka Connect", refuse: true,
	},
	"payload-polygon": {
		reason: "of the geometric types, only point is sent as a struct",
		code:   exitConfiguration, says: `has the type polygon, which the relay does not support`, refuse: true,
	},
	"place-alias-twice": {
		reason: "Debezium fails at the first row; the option alone shows the mistake",
		code:   exitConfiguration, says: `the envelope has two fields named "x"`,
	},
	"place-envelope-schema": {reason: nullIsNull, correct: func(list []records.Record) []records.Record {
		replaceValues(list[1:2], strings.NewReplacer(`"default":false,`, "", `"deleted":false`, `"deleted":null`))
		return list
	}},
	"place-missing-old-name": {
		reason: "Debezium 3.6 has forgotten the option's old name, and fails; it means the same as before",
		more:   []records.Record{row("place-missing-old-name.User", 3, "1", "1", "{}")},
	},
	"place-partition-negative": {
		reason: "both stop at the row; the relay says which one it is",
		code:   exitHuman, says: `column \"part\": partition -1 is negative`,
	},
	"publication-inserts-only": {
		reason: "the publication was made beforehand, so nothing proves that this is the first start: the relay makes a slot only when told to",
		args:   []string{"-slot.create"},
	},
	"route-by-int": {
		reason: "Debezium fails at the first row; the table shows at once that the column is no text",
		code:   exitConfiguration, says: `column \"num\" is of type int4; the routing column must have a text type`,
	},
	"route-invalid-topic": {
		reason: "Debezium loses the row and fails at the next one; the relay stops at it",
		code:   exitHuman, says: "the topic name contains ' '",
	},
	"timestamp-before-1970": {
		reason: "both stop at the row; the relay says which one it is",
		code:   exitHuman, says: "is before 1970",
	},
	"types-numeric-nan": {
		reason: "Debezium sends null for NaN; the relay stops at the row, because a decimal cannot hold that value",
		code:   exitHuman, says: "a decimal cannot hold NaN",
		correct: func(list []records.Record) []records.Record { return list[:1] },
	},
	"types-temporal-structured": {
		reason: "time.precision.mode=structured is not supported",
		code:   exitConfiguration, says: `time.precision.mode`, refuse: true,
	},
}

// row is the record of a case's row n with one header, its id.
func row(topic string, partition int32, n, key, value string) records.Record {
	return records.Record{
		Topic: topic, Partition: partition, Timestamp: records.Timestamp{Clock: true}, Key: []byte(key), Value: []byte(value),
		Headers: []records.Header{{Key: "id", Value: []byte("a0000000-0000-4000-8000-00000000000" + n)}},
	}
}

// expected is what a case must end in: Debezium's own records, unless the table has it.
func (c *golden) expected(t *testing.T) outcome {
	t.Helper()
	b, ok := betterCases[c.name]
	if !ok && c.fails != "" {
		t.Fatalf("Debezium failed here, and nothing says what the relay does:\n%s", c.fails)
	}
	want := outcome{code: b.code, says: b.says}
	if !b.refuse {
		want.records = append(append(want.records, c.want...), b.more...)
	}
	if b.values != nil {
		replaceValues(want.records, b.values)
	}
	if b.correct != nil {
		want.records = b.correct(want.records)
	}
	return want
}

func replaceValues(list []records.Record, replacer *strings.Replacer) {
	for i, r := range list {
		if r.Value != nil {
			list[i].Value = []byte(replacer.Replace(string(r.Value)))
		}
	}
}

// TestBetterCasesExist demands that no entry of the table outlives its case.
func TestBetterCasesExist(t *testing.T) {
	names := map[string]bool{}
	for _, c := range append(load(t, "testdata"), load(t, avroCases)...) {
		names[c.name] = true
	}
	for name, b := range betterCases {
		if !names[name] || b.reason == "" {
			t.Errorf("%s: there is no such case, or no reason (%q)", name, b.reason)
		}
	}
}
