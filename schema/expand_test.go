package schema_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/schema"
)

// numbered joins n copies of format, each with its number.
func numbered(format string, n int) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(parts, ",")
}

// expandToJSON returns the expanded payload as the JSON converter writes it.
func expandToJSON(t testing.TB, x schema.Expander, payload []byte) ([]byte, schema.Unexpanded) {
	t.Helper()
	s, v, why := x.Expand(payload)
	if why != "" {
		return nil, why
	}
	encoder, err := schema.Converter{Name: "json"}.Bind(s)
	if err != nil {
		t.Fatal(err)
	}
	out, _, err := encoder.Encode(v, nil)
	if err != nil {
		t.Fatal(err)
	}
	return out, ""
}

// Objects of any width, with duplicate keys in any order, keep the values that encoding/json
// reads. The keys of their siblings are added as null.
func TestExpansionKeepsValuesOfRandomObjects(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		objects := make([]string, 1+random.IntN(4))
		for i := range objects {
			members := make([]string, random.IntN(80))
			for j := range members {
				members[j] = fmt.Sprintf(`"k%d":%d`, random.IntN(60), j)
			}
			objects[i] = "{" + strings.Join(members, ",") + "}"
		}
		payload := []byte(`{"a":[` + strings.Join(objects, ",") + `]}`)
		var got, want struct{ A []map[string]*int }
		if err := json.Unmarshal(payload, &want); err != nil {
			t.Fatal(err)
		}
		for _, object := range want.A {
			for _, sibling := range want.A {
				for key := range sibling {
					if _, ok := object[key]; !ok {
						object[key] = nil
					}
				}
			}
		}
		out, why := expandToJSON(t, schema.Expander{}, payload)
		if err := json.Unmarshal(out, &got); err != nil {
			t.Fatalf("seed %d: %v (%s)", seed, err, why)
		}
		if diff := cmp.Diff(want, got); diff != "" || strings.Count(string(out), `"k`) != len(want.A)*len(want.A[0]) {
			t.Fatalf("seed %d: got %s\n%s", seed, out, diff)
		}
	}
}

func TestExpansionLimits(t *testing.T) {
	t.Parallel()
	longKey := `"` + strings.Repeat("k", 30_000) + `"`
	for name, test := range map[string]struct {
		payload string
		want    schema.Unexpanded
	}{
		"wide object":                    {`{` + numbered(`"k%d":1`, 8000) + `}`, ""},
		"uniform array":                  {`{"a":[` + numbered(`{"k":%d}`, 8000) + `]}`, ""},
		"long path to scalars":           {`{` + longKey + `:{` + numbered(`"k%d":1`, 3000) + `}}`, ""},
		"long path to objects":           {`{` + longKey + `:{` + numbered(`"k%d":{}`, 3000) + `}}`, schema.TooLarge},
		"objects with other keys":        {`{"a":[` + numbered(`{"k%d":1}`, 3000) + `]}`, schema.TooLarge},
		"nested objects with other keys": {`{"a":[` + numbered(`{"p":{"k%d":1}}`, 3000) + `]}`, schema.TooLarge},
		"inner arrays with other keys":   {`{"a":[` + numbered(`[{"k%d":1}]`, 3000) + `]}`, schema.TooLarge},
		"long key in one sibling":        {`{"a":[{` + longKey + `:1},` + numbered(`{"k":%d}`, 3000) + `]}`, schema.TooLarge},
		"long array":                     {`{"a":[` + numbered(`%d`, 110_000) + `]}`, schema.TooLarge},
		"deep nesting":                   {strings.Repeat(`{"a":`, 1001) + "1" + strings.Repeat("}", 1001), schema.NotJSON},
	} {
		x := schema.Expander{MaxRecordBytes: 100_000}
		out, why := expandToJSON(t, x, []byte(test.payload))
		if why != test.want || why == "" && string(out) != test.payload {
			t.Errorf("%s: got %d bytes and %q, want %q", name, len(out), why, test.want)
		}
		x.Debezium38 = true
		_, _, why = x.Expand([]byte(test.payload))
		if why != test.want {
			t.Errorf("%s, as Debezium 3.8: got %q, want %q", name, why, test.want)
		}
	}
}

// FuzzExpandLimit checks that a limit bounds the output, and never changes it.
func FuzzExpandLimit(f *testing.F) {
	f.Add([]byte(`{"a":[`+numbered(`{"k%d":1}`, 20)+`]}`), uint8(200))
	f.Add([]byte(`{`+numbered(`"k%d":{"a":null}`, 20)+`,"k3":[]}`), uint8(255))
	f.Fuzz(func(t *testing.T, payload []byte, size uint8) {
		limit := int(size) + 1
		got, why := expandToJSON(t, schema.Expander{MaxRecordBytes: limit}, payload)
		if why == schema.TooLarge {
			return
		}
		if len(got) > 6*len(payload)+32*limit {
			t.Fatalf("%q became %d bytes under a limit of %d", payload, len(got), limit)
		}
		if want, wantWhy := expandToJSON(t, schema.Expander{}, payload); string(got) != string(want) || why != wantWhy {
			t.Fatalf("%q became %q (%s), and without a limit %q (%s)", payload, got, why, want, wantWhy)
		}
	})
}

// BenchmarkExpandKeys shows the cost of ten times the keys: at most 15 times the time.
func BenchmarkExpandKeys(b *testing.B) {
	for _, keys := range []int{5000, 50_000} {
		payload := []byte(`{` + numbered(`"k%[1]d":%[1]d`, keys) + `}`)
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			for b.Loop() {
				if _, why := expandToJSON(b, schema.Expander{MaxRecordBytes: 1 << 20}, payload); why != "" {
					b.Fatal(why)
				}
			}
		})
	}
}
