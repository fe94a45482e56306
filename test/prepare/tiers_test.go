package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

// make test-slow skips a quick test's name in every suite, and make test runs it only in the listed ones.
func TestEachTestBelongsToATier(t *testing.T) {
	t.Parallel()
	list, err := os.ReadFile(filepath.Join(root, "test", "quick.txt"))
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string][]string{}
	for line := range strings.Lines(string(list)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(fields) != 2 || !strings.HasPrefix(line, "./") {
			t.Fatalf("test/quick.txt: %q is not a suite and a test", line)
		}
		listed[fields[1]] = append(listed[fields[1]], fields[0])
	}
	declared := declaredTests(t)
	for name, packages := range listed {
		if want := slices.Sorted(slices.Values(declared[name])); !slices.Equal(slices.Sorted(slices.Values(packages)), want) {
			t.Errorf("test/quick.txt lists %s in %v, but the suites with that test are %v", name, packages, want)
		}
	}
}

var testDeclaration = regexp.MustCompile(`(?m)^func (Test\w*)\(`)

// declaredTests returns the suites that have a test, by its name.
func declaredTests(t *testing.T) map[string][]string {
	t.Helper()
	declared := map[string][]string{}
	err := fs.WalkDir(os.DirFS(root), "test", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(filepath.Join(root, path))
		for _, match := range testDeclaration.FindAllStringSubmatch(string(source), -1) {
			declared[match[1]] = append(declared[match[1]], "./"+filepath.Dir(path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return declared
}
