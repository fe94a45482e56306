package managed_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

func TestCheckNamesTheFunctionsThatSearchTheSlot(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	const check = "outbox-relay -config outbox.conf -check"
	if output := d.MustShell(check); strings.Contains(output, "which is needed to") {
		t.Errorf("no function is rejected:\n%s", output)
	}
	for function, arguments := range map[string]string{
		"pg_logical_slot_get_binary_changes": "(name, pg_lsn, int, text[])",
		"pg_copy_logical_replication_slot":   "(name, name, bool)",
	} {
		d.Exec(`REVOKE EXECUTE ON FUNCTION ` + function + arguments + ` FROM PUBLIC`)
		if output := d.MustShell(check); !strings.Contains(output, function+"(), which is needed to search the slot") {
			t.Errorf("-check does not name %s:\n%s", function, output)
		}
		d.Exec(`GRANT EXECUTE ON FUNCTION ` + function + arguments + ` TO PUBLIC`)
	}
}
