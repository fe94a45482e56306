package printed_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func TestEveryFormYieldsTheSameCommands(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"procedure":      "lost.\n1. Stop.\n2. Run:\n\tSELECT 1;\n3. Start with:\n\t-a 'b c'\n4. Audit:\n\t-verify true\nOr run:\n\tSELECT 2;\nOther cases: x",
		"two procedures": "a.\n  1. Run:\n  \tSELECT 1;\n  Other cases: x\nb; start once with:\n\t-a 'b c'",
		"single repair":  "lost; run:\n\tSELECT 1;\nstart once with:\n\t-a 'b c'\nthen wait",
		"piped check":    "error  a  lost; repair: SELECT 1; then restart\nerror  b  lost; repair: -a 'b c'; then wait\n",
	} {
		if sql, options := printed.SQL(t, text), printed.Options(t, text); sql != "SELECT 1;" || !slices.Equal(options, []string{"-a", "b c"}) {
			t.Errorf("%s: got %q and %q", name, sql, options)
		}
	}
}

func TestUnknownAdviceIsAnError(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"unknown program":       "run:\n\tpg_ctl restart",
		"in an alternative":     "1. Stop.\nOr run:\n\tpg_ctl restart",
		"no semicolon":          "run:\n\tSELECT 1",
		"prose after a command": "run:\n\tSELECT 1; then restart",
		"missing step":          "1. Stop.\n3. Start.",
	} {
		if message, err := printed.Parse(text); err == nil {
			t.Errorf("%s: got %+v", name, message)
		}
	}
}
