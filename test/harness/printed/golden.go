package printed

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// EnvUpdate makes Golden write its files. It is no flag, because several packages have an -update of their own.
const EnvUpdate = "UPDATE_MESSAGES"

var (
	// variable matches what differs between two runs.
	variable = map[string]*regexp.Regexp{
		"<LSN>":  regexp.MustCompile(`\b[0-9A-F]+/[0-9A-F]{5,8}\b`),
		"<TIME>": regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`),
	}
	buriedCommand = regexp.MustCompile(`UPDATE \S+ SET |SELECT \w+\(|(ALTER|CREATE|DROP) [A-Z]+ ["A-Z]|GRANT .* TO |DELETE FROM |kafka-\w+\.sh`)
)

// Golden compares a whole message with testdata/messages/NAME.txt, so that a reviewer sees what an operator sees.
// It also requires the shape of a procedure, which no update of the file can waive.
func Golden(t testing.TB, name, text string) {
	t.Helper()
	requireShape(t, text)
	for placeholder, pattern := range variable {
		text = pattern.ReplaceAllString(text, placeholder)
	}
	text = strings.TrimSuffix(text, "\n") + "\n"
	path := filepath.Join("testdata", "messages", name+".txt")
	if os.Getenv(EnvUpdate) != "" {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if want, err := os.ReadFile(path); err != nil || string(want) != text {
		t.Errorf("the message differs from %s (%v); %s=1 accepts it. Got:\n%s\nwant:\n%s", path, err, EnvUpdate, text, want)
	}
}

func requireShape(t testing.TB, text string) {
	t.Helper()
	Read(t, text)
	lines, _ := splitLines(text)                               // Read has reported any error
	if len(lines) == 1 && strings.HasSuffix(text, " -setup") { // the setup explains any other case itself
		return
	}
	if len(lines) == 0 || !strings.HasPrefix(lines[len(lines)-1].Text, linkPrefix) || strings.Count(text, "docs/") != 1 {
		t.Errorf("want one link, in the last line of:\n%s", text)
	}
	for _, line := range lines {
		if buriedCommand.MatchString(line.Text) {
			t.Errorf("a command is not alone on its line: %s", line.Text)
		}
	}
}
