package upgrade_test

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

var record = flag.String("record", "", "record the surface of this release from its own binaries and source")

// checkSurface fails for each entry of testdata/released/NAME.txt that the current version lacks. With -record it first
// adds the entries of one release. It never removes one, so the current code cannot change what is expected of it.
func checkSurface(t *testing.T, name string, ofRelease func(release.Version) []string, ofCurrent func(expected []string) []string) {
	t.Helper()
	path := filepath.Join("testdata", "released", name+".txt")
	if version := release.Version(*record); version != "" {
		if !slices.Contains(release.All, version) {
			t.Fatalf("-record=%s names no release; add it to release.All first", version)
		}
		writeEntries(t, path, append(readEntries(t, path), ofRelease(version)...))
	}
	expected := readEntries(t, path)
	if len(expected) == 0 {
		t.Fatalf("nothing is recorded for %s", name)
	}
	for _, entry := range missing(expected, ofCurrent(expected)) {
		t.Errorf("a release had this, and users may depend on it: %s", entry)
	}
}

func missing(expected, actual []string) []string {
	return slices.DeleteFunc(sortedSet(expected), func(entry string) bool { return slices.Contains(actual, entry) })
}

func sortedSet(entries []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(entries)))
}

func readEntries(t *testing.T, path string) []string {
	t.Helper()
	return strings.FieldsFunc(readFile(t, path), func(r rune) bool { return r == '\n' })
}

func writeEntries(t *testing.T, path string, entries []string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(strings.Join(sortedSet(entries), "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}
