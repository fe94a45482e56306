package runbook_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// readProcedures returns the sections of the runbook, and of the recovery page to which it refers.
func readProcedures(t *testing.T) []*section {
	t.Helper()
	return append(readPage(t, "../../docs/runbook.md"), readPage(t, "../../docs/recovery.md")...)
}

// section is the text under one heading, up to the next heading of any level.
type section struct {
	heading string
	blocks  []block
	rows    [][]string // the cells of its tables
}

// block is a fenced code block.
type block struct {
	language string
	mark     string // the HTML comment before it
	text     string
}

var (
	headingLine = regexp.MustCompile(`^#+ (.+)$`)
	fenceLine   = regexp.MustCompile("^ *(?:```+|~~~+) *(\\w*)")
	markLine    = regexp.MustCompile(`^ *<!-- (.+) -->$`)
	// An indented code block, at the top level or in a list item.
	indentedCode = regexp.MustCompile(`^(\t| {4,})\S`)
)

func readPage(t *testing.T, path string) []*section {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return parsePage(string(text))
}

func parsePage(text string) []*section {
	current := new(section)
	sections := []*section{current}
	var open *block
	var previous string
	for line := range strings.SplitSeq(text, "\n") {
		fence, heading := fenceLine.FindStringSubmatch(line), headingLine.FindStringSubmatch(line)
		switch {
		case open != nil && fence != nil:
			current.blocks, open = append(current.blocks, *open), nil
		case open != nil:
			open.text += line + "\n"
		case fence != nil:
			open = &block{language: fence[1]}
			if mark := markLine.FindStringSubmatch(previous); mark != nil {
				open.mark = mark[1]
			}
		case heading != nil:
			current = &section{heading: heading[1]}
			sections = append(sections, current)
		case previous == "" && indentedCode.MatchString(line):
			current.blocks = append(current.blocks, block{text: line})
		case strings.HasPrefix(strings.TrimSpace(line), "| "):
			current.rows = append(current.rows, strings.Split(strings.Trim(line, "| "), " | "))
		}
		previous = line
	}
	return sections
}

// testedElsewhere lists the procedures that need another suite's servers.
var testedElsewhere = []string{
	"OutboxRelaySchemaLost",   // test/registry
	"OutboxPrunerSlotUnnamed", // test/deploy
}

// unexecuted returns the headings that have code, but no entry in procedures.
func unexecuted(sections []*section) (headings []string) {
	seen := map[string]bool{}
	for _, s := range sections {
		tested := procedures[s.heading] != nil || s.heading == recoverySetup || slices.Contains(testedElsewhere, s.heading)
		if len(s.blocks) > 0 && (!tested || seen[s.heading]) {
			headings = append(headings, s.heading)
		}
		seen[s.heading] = true
	}
	return headings
}

func TestEveryProcedureHasATest(t *testing.T) {
	for _, heading := range unexecuted(readProcedures(t)) {
		t.Errorf("section %q has commands that no test executes; add it to procedures", heading)
	}
}

func TestNewProcedureIsNoticed(t *testing.T) {
	page := "## Fenced\n```sh\n# a comment\ntrue\n```\n## Prose\nWait.\n### Indented\n\n    true\n"
	if got, want := unexecuted(parsePage(page)), []string{"Fenced", "Indented"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
