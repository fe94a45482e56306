package verify

import (
	"runtime"
	"strings"
	"testing"
)

func nestedSchema(depth int, leaf string) string {
	const level = `["null",{"type":"record","name":"a","fields":[{"name":"a","default":null,"type":`
	return strings.Repeat(level, depth) + leaf + strings.Repeat(`}]}]`, depth)
}

// Allocated bytes stand in for time, because they do not depend on the machine's load.
func TestFingerprintCostIsLinearInDepth(t *testing.T) {
	allocated := func(depth int) uint64 {
		text := nestedSchema(depth, `"int"`)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		newFingerprinter(NoEnvelope).of(text)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if shallow, deep := allocated(100), allocated(1000); deep > 20*shallow {
		t.Errorf("100 levels allocate %d bytes, and 1,000 levels %d", shallow, deep)
	}
}

func TestFingerprintIgnoresOnlyFormatting(t *testing.T) {
	for name, test := range map[string]struct {
		first, second string
		same          bool
	}{
		"order of attributes": {first: `{"type":"array","items":"int"}`, second: `{ "items": "int", "type": "array" }`, same: true},
		"order of a union":    {first: `["null","int"]`, second: `["int","null"]`},
		"scale":               {first: `{"type":"bytes","scale":2}`, second: `{"type":"bytes","scale":3}`},
		"deepest type":        {first: nestedSchema(1000, `"int"`), second: nestedSchema(1000, `"long"`)},
		"Protobuf":            {first: `message A {}`, second: `message B {}`},
	} {
		for _, envelope := range []Envelope{NoEnvelope, AvroEnvelope} {
			f := newFingerprinter(envelope)
			if same := f.of(test.first) == f.of(test.second); same != test.same {
				t.Errorf("%s, envelope %d: the fingerprints are equal: %t, want %t", name, envelope, same, test.same)
			}
		}
	}
}
