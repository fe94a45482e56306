// Package timed checks the times that the product promises. A loaded machine can miss them, so only make timed enforces
// them, by running the tests in tests.txt one at a time. Other runs of those tests check everything but the time.
package timed

import (
	_ "embed"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// enforceVariable is set by make timed.
const enforceVariable = "OUTBOX_TEST_TIMED"

//go:embed tests.txt
var listedTests string

// AtMost fails the test if the time limits are enforced and took is above limit. what names the duration.
func AtMost(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	if name, _, _ := strings.Cut(t.Name(), "/"); !slices.Contains(strings.Fields(listedTests), name) {
		t.Errorf("add %s to test/harness/timed/tests.txt, or nothing enforces its time limit", name)
	}
	report := t.Logf
	if took > limit && os.Getenv(enforceVariable) != "" {
		report = t.Errorf
	}
	report("%s took %s, and the limit is %s", what, took, limit)
}
