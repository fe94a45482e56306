package need_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

func TestMissingToolFailsOnlyTheFullSuiteInCI(t *testing.T) {
	const subprocess = "OUTBOX_TEST_NEED_SUBPROCESS"
	if os.Getenv(subprocess) != "" {
		need.Tool(t, "no-such-tool")
		return
	}
	for _, test := range []struct{ ci, short, want string }{
		{ci: "", short: "false", want: "--- SKIP"},
		{ci: "true", short: "true", want: "--- SKIP"},
		{ci: "true", short: "false", want: "--- FAIL"},
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run="+t.Name(), "-test.short="+test.short)
		cmd.Env = append(os.Environ(), subprocess+"=1", "CI="+test.ci)
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), test.want) {
			t.Errorf("%+v: got %v:\n%s", test, err, out)
		}
	}
}
