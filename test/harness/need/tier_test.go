package need_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// This test is not in quick.txt, so it is a long one as soon as it needs a server.
func TestLongTestRunsOnlyOnRequest(t *testing.T) {
	const subprocess = "OUTBOX_TEST_TIER_SUBPROCESS"
	if os.Getenv(subprocess) != "" {
		t.Run("case", func(t *testing.T) { need.FullSuite(t, "a server") })
		return
	}
	passed := "--- PASS: " + t.Name() + "/case"
	for _, test := range []struct{ long, run, want string }{
		{want: "long test: set OUTBOX_TEST_LONG=1"},
		{long: "1", want: passed},
		{run: "OnRequest", want: passed},
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run="+test.run)
		cmd.Env = append(os.Environ(), subprocess+"=1", "OUTBOX_TEST_LONG="+test.long)
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), test.want) {
			t.Errorf("%+v: got %v:\n%s", test, err, out)
		}
	}
}
