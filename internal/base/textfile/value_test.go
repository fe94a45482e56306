package textfile_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

func TestSecretHint(t *testing.T) {
	t.Parallel()
	for secret, want := range map[string]string{"abc ": "space", "abc\n": "line break", `"abc"`: "quotes", "abc # old": "comment", "a#b c": "", "": ""} {
		if got := textfile.SecretHint(secret); !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "abc") {
			t.Errorf("%q: got %q, want %q in it", secret, got, want)
		}
	}
}

// FuzzValue checks that single quotes protect any text.
func FuzzValue(f *testing.F) {
	for _, seed := range []string{"a # b", `"`, `\`, " ; x ", "“"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "'") {
			t.Skip()
		}
		if got, err := textfile.Value(" '" + text + "' # comment"); got != text || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, text)
		}
	})
}
