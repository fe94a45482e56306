package test_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = ".."

// make delivery leaves out the quick tests by their names alone, so a list must have every package with a test of that name.
func TestTiersListExistingTests(t *testing.T) {
	t.Parallel()
	for file, suites := range map[string]bool{"test/quick.txt": true, "test/slow.txt": false} {
		declared := declaredTests(t, suites)
		for name, packages := range listedTests(t, file) {
			if want := slices.Sorted(slices.Values(declared[name])); !slices.Equal(slices.Sorted(slices.Values(packages)), want) {
				t.Errorf("%s lists %s in %v, but the packages with that test are %v", file, name, packages, want)
			}
		}
	}
}

// listedTests returns the packages that a file lists with a test, by its name.
func listedTests(t *testing.T, file string) map[string][]string {
	t.Helper()
	list, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string][]string{}
	for line := range strings.Lines(string(list)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(fields) != 2 || line != strings.Join(fields, " ")+"\n" || !strings.HasPrefix(line, ".") {
			t.Fatalf("%s: %q is not a package and a test", file, line)
		}
		listed[fields[1]] = append(listed[fields[1]], filepath.Clean(fields[0]))
	}
	return listed
}

var testDeclaration = regexp.MustCompile(`(?m)^func (Test\w*)\(`)

// declaredTests returns the suites, or else the product's packages, that have a test, by its name.
func declaredTests(t *testing.T, suites bool) map[string][]string {
	t.Helper()
	declared := map[string][]string{}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "test/") != suites {
			return err
		}
		source, err := os.ReadFile(filepath.Join(root, path))
		for _, match := range testDeclaration.FindAllStringSubmatch(string(source), -1) {
			declared[match[1]] = append(declared[match[1]], filepath.Dir(path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return declared
}
