package scaling_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// snippet identifies a code block of the manual.
type snippet struct {
	page    string
	heading string
	index   int // among the blocks under that heading
}

const scalingPage = "scaling.md"

var (
	secondOptions = snippet{scalingPage, "Configuring the relays", 0}
	prepareSecond = snippet{scalingPage, "Configuring the relays", 1}
	helmValues    = snippet{scalingPage, "Deploying with Helm", 0}
	helmInstall   = snippet{scalingPage, "Deploying with Helm", 1}
	auditBoth     = snippet{scalingPage, "Auditing several relays", 0}
	auditTenant   = snippet{scalingPage, "Moving a tenant or a key", 0}
	copyTenant    = snippet{scalingPage, "Moving a tenant or a key", 1}
	adoptTenant   = snippet{scalingPage, "Moving a tenant or a key", 2}
	handOverTable = snippet{scalingPage, "Moving a table to another relay", 0}
	adoptTable    = snippet{scalingPage, "Moving a table to another relay", 1}
	retireSecond  = snippet{scalingPage, "Going back to one relay", 0}
	addSchema     = snippet{scalingPage, "Adding a schema", 0}
	cloneDatabase = snippet{scalingPage, "Cloning a database", 0}
	dropTenant    = snippet{scalingPage, "Removing a tenant", 0}

	drainSlot   = snippet{"recovery.md", "Draining the slot", 0}
	renameRelay = snippet{"recipes.md", "Renaming a relay", 0}
	removeState = snippet{"recipes.md", "Removing the relay", 1}
	removeRole  = snippet{"recipes.md", "Removing the relay", 2}
)

var headingOrBlock = regexp.MustCompile("(?ms)^#+ ([^\n]+)$|^( *)```\\w*(\n.*?\n) *```$")

func readManual(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	must(t, err)
	return string(text)
}

// snippets returns the code blocks of a page as a browser shows them, without the indentation of their list item.
func snippets(t *testing.T, page string) map[snippet]string {
	t.Helper()
	all := map[snippet]string{}
	var next snippet
	for _, match := range headingOrBlock.FindAllStringSubmatch(readManual(t, page), -1) {
		heading, indent, code := match[1], match[2], match[3]
		if heading != "" {
			next = snippet{page: page, heading: heading}
			continue
		}
		all[next] = strings.TrimPrefix(strings.ReplaceAll(code, "\n"+indent, "\n"), "\n")
		next.index++
	}
	return all
}

// text returns the block with a reader's edits, which are pairs of an example value and its replacement.
func (s snippet) text(t *testing.T, edits ...string) string {
	t.Helper()
	code, found := snippets(t, s.page)[s]
	if !found {
		t.Fatalf("the manual has no block %v", s)
	}
	for i := 0; i < len(edits); i += 2 {
		requireWords(t, code, edits[i])
	}
	return strings.NewReplacer(edits...).Replace(code)
}

func TestEveryBlockOfThePageHasATest(t *testing.T) {
	t.Parallel()
	untested := snippets(t, scalingPage)
	for _, tested := range []snippet{
		secondOptions, prepareSecond, helmValues, helmInstall, auditBoth, auditTenant, copyTenant, adoptTenant,
		handOverTable, adoptTable, retireSecond, addSchema, cloneDatabase, dropTenant,
	} {
		delete(untested, tested)
	}
	for s, code := range untested {
		t.Errorf("no test executes this block of %q:\n%s", s.heading, code)
	}
}

func TestMetricsOfThePageExist(t *testing.T) {
	t.Parallel()
	names := regexp.MustCompile("`outbox_relay_\\w+`").FindAllString(readManual(t, scalingPage), -1)
	if len(names) == 0 {
		t.Fatal("the page names no metric")
	}
	requireWords(t, readManual(t, "metrics.md"), names...) // its table is generated from the relay's registry
}

func requireWords(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Fatalf("%q is not in:\n%s", word, text)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
