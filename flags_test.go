package outboxrelay_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/sharedfile"
)

// The tests that scan the source do not run in parallel. With the race detector, they would starve the other tests' embedded relays.

// binaryText lists the directories and files whose flags no embedding application sees, or that write SQL scripts.
var binaryText = []string{
	"cmd/", "internal/command/", "internal/verify/", "internal/process/", "internal/setup/check/", "internal/setup/ddl/",
	"internal/base/repair/", "internal/config/options/", "schema/",
	"internal/settings/settings.go", "internal/pruner/prunerconfig/settings.go", // the examples of -help
	"internal/engine/health/gauges.go",                                  // the help of the metrics
	"internal/engine/relay/resend.go",                                   // -resend
	"internal/pruner/prune/check.go", "internal/pruner/prune/report.go", // -check and -dry-run
	"internal/pruner/prune/setup.go", "internal/setup/provision/migration.go", // -print-sql and -print-ddl
}

// Nothing rewrites a finished message, so a flag in a literal would reach an application that has no command line.
func TestMessagesNameOptionsThroughRepair(t *testing.T) {
	options := slices.Concat(sharedfile.Relay().Peer, sharedfile.Pruner().Peer)
	onlyInBinaries := regexp.MustCompile(`^(check|verify|resend|print-ddl|print-sql|dry-run|config\.print|web|log)\b`)
	flag := regexp.MustCompile(`(?:^|[\s(])-([a-z][\w.-]*\w)`)
	// These are names in PostgreSQL, of the setup's connections and of its lock.
	data := []string{" -setup", "SELECT pg_catalog.hashtextextended('outbox-relay -setup', 0)"}
	for _, s := range readSources(t) {
		if !strings.HasSuffix(s.path, ".go") || slices.ContainsFunc(binaryText, func(prefix string) bool { return strings.HasPrefix(s.path, prefix) }) {
			continue
		}
		for _, text := range messageLiterals(t, s.path) {
			for _, match := range flag.FindAllStringSubmatch(text, -1) {
				if name := match[1]; slices.Contains(options, name) && !onlyInBinaries.MatchString(name) && !slices.Contains(data, text) {
					t.Errorf("%s has -%s in %q; use repair.Option, or another function of internal/base/repair/wording.go", s.path, name, text)
				}
			}
		}
	}
}

func TestRepairsNameOptionsThatExist(t *testing.T) {
	options := slices.Concat(sharedfile.Relay().Peer, sharedfile.Pruner().Peer, []string{"config", "route.topic.", "message.prefix.*"})
	call := regexp.MustCompile(`(?:repair\.(?:Option|Setting|With)|(?:\)|options)\.With(?:Text|Quoted)?)\("([^"]*)"`)
	found := 0
	for _, s := range readSources(t) {
		code, err := os.ReadFile(s.path)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range call.FindAllStringSubmatch(string(code), -1) {
			found++
			if !slices.Contains(options, match[1]) {
				t.Errorf("%s advises %s, which is not an option", s.path, match[1])
			}
		}
	}
	if found == 0 {
		t.Error("found no call that names an option")
	}
}

// messageLiterals returns a file's strings, except those that repair.Either chooses between, and the
// help texts that are passed to an options.Group, which is always named g.
func messageLiterals(t *testing.T, name string) (texts []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.CallExpr:
			function := types.ExprString(node.Fun)
			return function != "repair.Either" && !strings.HasPrefix(function, "g.")
		case *ast.BasicLit:
			if text, err := strconv.Unquote(node.Value); err == nil {
				texts = append(texts, text)
			}
		}
		return true
	})
	return texts
}
