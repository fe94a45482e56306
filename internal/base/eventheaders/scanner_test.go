package eventheaders_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/internal/base/eventheaders"
)

var samples = []string{
	``, ` `, `null`, ` null `, `nullx`, `{}`, ` { } `, `{} {}`, `[]`, `"a"`, `1`, `{`, `{,}`, `{"a"}`, `{"a":}`, `{"a":1,}`, `{a:1}`,
	`{"a": "b", "c": ""}`, "{\n\t\"a\" : 1 ,\r\n\"b\":true}", `{"a":null,"b":-1.5e3,"a":false}`, `{"a":01}`, `{"a":"b" "c":"d"}`,
	`{"a": {"b": ["}", "\"", {}]}, "c": [1, 2]}`, `{"a":[}]}`, "{\"a\":\"\n\"}", `{"a":"\x"}`, `{"a":"\u12"}`, `{"a":"\u+123"}`,
	`{"\u0069d":"\"\\\/\b\f\n\r\t","é":"\u00e9\ud83d\ude00\u0000"}`, `{"a":"\ud83d","b":"\ude00\ud83d\u0041"}`,
}

// compareWithStandardLibrary checks that the Scanner accepts the same texts as encoding/json, with the same members.
func compareWithStandardLibrary(t *testing.T, text []byte) {
	if !utf8.Valid(text) {
		return // PostgreSQL sends only UTF-8
	}
	var members map[string]json.RawMessage
	wantValid := len(bytes.Trim(text, " \t\r\n")) == 0 || json.Unmarshal(text, &members) == nil
	want := map[string][]byte{}
	for name, value := range members {
		var unquoted *string
		switch err := json.Unmarshal(value, &unquoted); {
		case err != nil:
			want[name] = value
		case unquoted == nil:
			want[name] = nil
		default:
			want[name] = []byte(*unquoted)
		}
	}

	got := map[string][]byte{}
	scanner := eventheaders.NewScanner(text, nil)
	for scanner.Next() {
		got[string(scanner.Name)] = scanner.Value
	}
	if scanner.Valid() != wantValid {
		t.Fatalf("%q: valid is %v, want %v", text, scanner.Valid(), wantValid)
	}
	if diff := cmp.Diff(want, got); wantValid && diff != "" {
		t.Fatalf("%q: %s", text, diff)
	}
}

func FuzzScanner(f *testing.F) {
	for _, sample := range samples {
		f.Add([]byte(sample))
	}
	f.Fuzz(compareWithStandardLibrary)
}

func TestScannerOnMutatedSamples(t *testing.T) {
	t.Parallel()
	const alphabet = `{}[]",:\ u0dnt-`
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		text := []byte(samples[random.IntN(len(samples))])
		at := random.IntN(len(text) + 1)
		text = slices.Delete(text, at, min(len(text), at+random.IntN(3)))
		if random.IntN(2) == 0 {
			text = slices.Insert(text, at, alphabet[random.IntN(len(alphabet))])
		}
		compareWithStandardLibrary(t, text)
	}
}
