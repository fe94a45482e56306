package options_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

func pick(random *rand.Rand, choices ...string) string { return choices[random.IntN(len(choices))] }

// However a line is decorated, it yields the value that was put into it.
func TestRandomlyDecoratedLinesKeepTheirValue(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(26, 1))
	for range 300 {
		quote := pick(random, "", `"`, "'")
		value := "v"
		for range random.IntN(6) {
			value += pick(random, "a", "=", "#2", `\d`, "${x}", ",", "é", ":", " b")
			if quote != "" {
				value += pick(random, "", " # ", " ; ", " ")
			}
		}
		blank := func() string { return pick(random, "", " ", "\t", "\u00a0") }
		newline := pick(random, "\n", "\r\n", "\r")
		content := pick(random, "", "\ufeff") + "# it's a comment" + newline +
			blank() + pick(random, "", "-", "--") + "slot.name" + blank() + "=" + blank() + quote + value + quote +
			pick(random, "", " ", " # note", "\t#note", ` # "it's" = x`) + newline + "retries=2" + pick(random, "", newline)
		var c config
		if err := sample(&c).Parse([]string{"-config", write(t, "x.conf", content)}, nil); err != nil || c.Slot != value || c.Retries != 2 {
			t.Fatalf("%q: got %q, %v; want %q", content, c.Slot, err, value)
		}
	}
}

func TestEscapedLinesAllowTheSameNamesAndComments(t *testing.T) {
	t.Parallel()
	const want = "a\n\"b\" # c"
	for _, name := range []string{"slot.name", "-slot.name", "--slot.name", "OUTBOX_SAMPLE_SLOT_NAME", "export OUTBOX_SAMPLE_SLOT_NAME"} {
		for _, rest := range []string{":=%q", " := %q", ":=%q # note", "\t:= %q # it's \"x\""} {
			var c config
			line := name + fmt.Sprintf(rest, want)
			if err := sample(&c).Parse([]string{"-config", write(t, "x.conf", line)}, nil); err != nil || c.Slot != want {
				t.Errorf("%s: got %q, %v", line, c.Slot, err)
			}
		}
		for _, rest := range []string{":=", " := a", ":= # note", `:="a" b`} {
			err := sample(&config{}).Parse([]string{"-config", write(t, "x.conf", name+rest)}, nil)
			if err == nil || !strings.Contains(err.Error(), "must be in double quotes") {
				t.Errorf("%s%s: got %v", name, rest, err)
			}
		}
	}
}

func TestSecretsAreVerbatim(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{`"quoted"`, "a # b", "'open", "a ; b"} {
		var fromFile, fromVariable config
		err := errors.Join(
			sample(&fromFile).Parse([]string{"-config", write(t, "x.conf", "slot.name=s\ndatabase.password="+secret)}, nil),
			sample(&fromVariable).Parse([]string{"-slot.name=s"}, []string{"OUTBOX_SAMPLE_DATABASE_PASSWORD=" + secret}))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []config{fromFile, fromVariable} {
			if got, err := c.Password(); got != secret || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, secret)
			}
		}
	}
}

func TestSecretFilesWithAByteOrderMark(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"\ufeffpä\r\n", "\xff\xfep\x00\xe4\x00\r\x00\n\x00", "\xfe\xff\x00p\x00\xe4"} {
		var c config
		if err := sample(&c).Parse([]string{"-slot.name=s", "-database.password.file", write(t, "secret", content)}, nil); err != nil {
			t.Fatal(err)
		}
		if got, err := c.Password(); got != "pä" || err != nil {
			t.Errorf("%q is read as %q, %v", content, got, err)
		}
	}
}

func TestDurationsInDays(t *testing.T) {
	t.Parallel()
	const invalid = -1
	for text, want := range map[string]time.Duration{
		"7d": 168 * time.Hour, "1d12h": 36 * time.Hour, "0.5d": 12 * time.Hour, " 90m ": 90 * time.Minute,
		"d": invalid, "7dd": invalid, "1d5": invalid, "999999d": invalid,
	} {
		var c config
		err := sample(&c).Parse([]string{"-slot.name=s", "-heartbeat", text}, nil)
		if (err != nil) != (want == invalid) || err == nil && c.Heartbeat != want {
			t.Errorf("%q: got %v, %v", text, c.Heartbeat, err)
		}
	}
}

func TestReportOnAFileIsBounded(t *testing.T) {
	t.Parallel()
	var content strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&content, "unknown.key.%d=x\n", i)
	}
	err := sample(&config{}).Parse([]string{"-slot.name=s", "-config", write(t, "x.conf", content.String())}, nil)
	if report, ok := errors.AsType[*options.MistakesError](err); !ok || len(report.Mistakes) != 51 || !strings.Contains(err.Error(), ":51: too many errors") {
		t.Errorf("got %.500v", err)
	}
}

func TestPairsRoundTrip(t *testing.T) {
	t.Parallel()
	want := map[string]string{"Accept": "a, b", "Authorization": "Basic dTpw==", "X": "%2C"}
	if got, err := options.SplitPairs(options.JoinPairs(want)); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

// FuzzFile checks that no text before or after a password makes the report show it.
func FuzzFile(f *testing.F) {
	f.Add("slot.name='a' # b", "=", "")
	f.Add("retries=\"", ": ", "=x")
	f.Add("\xff\xfe", " ", "\rslot.name")
	f.Fuzz(func(t *testing.T, before, separator, after string) {
		const secret = "hunter2"
		if separator == "" || strings.Trim(separator, " \t:=") != "" || strings.Contains(before+after, secret) {
			t.Skip()
		}
		content := "#\n" + before + "\ndatabase.password" + separator + secret + after
		err := sample(&config{}).Parse([]string{"-config", write(t, "x.conf", content)}, nil)
		if err != nil && strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v", content, err)
		}
	})
}
