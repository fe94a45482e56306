package docs_test

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

var update = flag.Bool("update", false, "write docs/configuration.md anew")

const reference = "docs/configuration.md"

// printOptions is the help of a program.
func printOptions(t testing.TB, pkg string) string {
	t.Helper()
	out, err := exec.CommandContext(wait.Context(t, time.Minute), proctest.Build(t, pkg), "-help", "all").Output()
	if err != nil {
		t.Fatalf("%s -help all: %v", pkg, err)
	}
	return string(out)
}

// TestConfigurationReference compares docs/configuration.md with what the programs declare.
func TestConfigurationReference(t *testing.T) {
	t.Parallel()
	path := filepath.Join(root, reference)
	have, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	relay := onlyOptions(t, procs.RelayPackage)
	pruner := onlyOptions(t, prunerPackage)
	compareOptionNames(t, "relay.txt", procs.RelayPackage)
	compareOptionNames(t, "pruner.txt", prunerPackage)
	for _, option := range strings.SplitAfter(relay, "\n") { // what both have stands once
		if text := entry(relay, option); text != "" {
			pruner = strings.Replace(pruner, text, "", 1)
		}
	}
	want := string(have)
	for name, text := range map[string]string{"outbox-relay": relay, "outbox-pruner": pruner} {
		before, rest, opened := strings.Cut(want, "<!-- "+name+" -->\n")
		_, after, closed := strings.Cut(rest, "<!-- end -->")
		if !opened || !closed {
			t.Fatalf("%s has no place for the options of %s", reference, name)
		}
		want = before + "<!-- " + name + " -->\n" + withHeadings(text) + "<!-- end -->" + after
	}
	switch {
	case bytes.Equal(have, []byte(want)):
	case *update:
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is not what the programs declare (make docs):\n%s", reference, cmp.Diff(string(have), want))
	}
}

var (
	groupTitle    = regexp.MustCompile(`(?m)^(\S.*):\n`)
	keyOptionLine = regexp.MustCompile(`(?m)^  -key(\.converter\..*\n)`)
)

// withHeadings gives each group of the help a heading and a code block. Equal options of the key's and the value's converter share a line.
func withHeadings(help string) string {
	for _, key := range keyOptionLine.FindAllStringSubmatch(help, -1) {
		help = strings.Replace(help, key[0]+"  -value"+key[1], "  -{key,value}"+key[1], 1)
	}
	var page strings.Builder
	groups := groupTitle.Split(help, -1)[1:]
	for i, title := range groupTitle.FindAllStringSubmatch(help, -1) {
		page.WriteString("### " + title[1] + "\n\n```text\n" + strings.TrimRight(groups[i], "\n") + "\n```\n\n")
	}
	return page.String()
}

// onlyOptions is the help without what stands around the options.
func onlyOptions(t testing.TB, pkg string) string {
	_, text, _ := strings.Cut(printOptions(t, pkg), "\nPostgreSQL:")
	text, _, _ = strings.Cut(text, "\nThis program:")
	return "PostgreSQL:" + text
}

// entry is what the help says of the option that a line begins, or nothing.
func entry(help, line string) string {
	if !strings.HasPrefix(line, "  -") {
		return ""
	}
	text := help[strings.Index(help, line)+len(line):]
	for next := range strings.Lines(text) {
		if !strings.HasPrefix(next, "      ") {
			break
		}
		line += next
	}
	return line
}

var (
	declared  = regexp.MustCompile(`(?m)^  (-[\w.-]+)`)
	mentioned = regexp.MustCompile("`(-[a-z][a-z0-9.-]*)[^`]*`")
)

// foreign are options of other programs that documents mention.
var foreign = map[string]bool{
	"-c": true, "-name": true, "-pooler": true, "-trimpath": true, "-race": true, "-run": true, "-update": true, "-args": true, "-bench": true,
	"-count": true, "-test": true, "-programs": true, "-read-only": true, "-shapes": true, "-write": true,
}

// TestMentionedOptionsExist looks up every option that a document mentions in passing.
func TestMentionedOptionsExist(t *testing.T) {
	t.Parallel()
	there := map[string]bool{}
	for _, m := range declared.FindAllStringSubmatch(printOptions(t, procs.RelayPackage)+printOptions(t, prunerPackage), -1) {
		there[m[1]] = true
	}
	for _, d := range documents(t) {
		if d.path == "CHANGELOG.md" {
			continue // it tells of options that are gone, too
		}
		for _, m := range mentioned.FindAllStringSubmatch(d.prose, -1) {
			if name := strings.TrimSuffix(m[1], "."); !there[name] && !foreign[name] {
				t.Errorf("%s mentions the option %s, which no program has", d.path, name)
			}
		}
	}
}

// settable finds the options that have an environment variable, which are those that a file may set.
var settable = regexp.MustCompile("(?m)^\\| `-([\\w.-]+)`<br>")

// compareOptionNames checks the list from which the other program recognizes this one's options in a file.
func compareOptionNames(t *testing.T, file, pkg string) {
	t.Helper()
	out, err := exec.CommandContext(wait.Context(t, time.Minute), proctest.Build(t, pkg), "-print-options").Output()
	if err != nil {
		t.Fatalf("%s -print-options: %v", pkg, err)
	}
	var names []string
	for _, match := range settable.FindAllStringSubmatch(string(out), -1) {
		if match[1] != "config" {
			names = append(names, match[1]+"\n")
		}
	}
	slices.Sort(names)
	want := strings.Join(names, "")
	path := filepath.Join(root, "internal/config/sharedfile", file)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(path); err != nil || string(have) != want {
		t.Errorf("%s is outdated (make docs): %v\n%s", path, err, cmp.Diff(string(have), want))
	}
}
