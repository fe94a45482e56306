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

// make test skips a slow test's name in every package, and make test-slow runs it only in the listed ones.
func TestEachTestBelongsToATier(t *testing.T) {
	t.Parallel()
	list, err := os.ReadFile(filepath.Join(root, "test", "slow.txt"))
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
			t.Fatalf("test/slow.txt: %q is not a package and a test", line)
		}
		listed[fields[1]] = append(listed[fields[1]], fields[0])
	}
	declared := declaredTests(t)
	for name, packages := range listed {
		if want := slices.Sorted(slices.Values(declared[name])); !slices.Equal(slices.Sorted(slices.Values(packages)), want) {
			t.Errorf("test/slow.txt lists %s in %v, but the packages with that test are %v", name, packages, want)
		}
	}
}

var testDeclaration = regexp.MustCompile(`(?m)^func (Test\w*)\(`)

// declaredTests returns the packages that have a test, by its name.
func declaredTests(t *testing.T) map[string][]string {
	t.Helper()
	declared := map[string][]string{}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if path == ".git" && entry.IsDir() {
			return fs.SkipDir
		}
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
