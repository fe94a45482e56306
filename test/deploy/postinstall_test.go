package deploy_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPackageScriptsDriveSystemd(t *testing.T) {
	t.Parallel()
	const (
		reload = "daemon-reload\n"
		stop   = "disable outbox-pruner-once.timer outbox-pruner.service outbox-relay.service\n" +
			"stop outbox-pruner-once.timer outbox-pruner-once.service outbox-pruner.service outbox-relay.service\n"
	)
	for _, test := range []struct {
		script    string
		argument  string // a word from dpkg, a number from rpm
		systemctl string
	}{
		{"postinstall", "configure", reload},
		{"preremove", "upgrade", ""},
		{"preremove", "1", ""},
		{"preremove", "remove", stop},
		{"preremove", "0", stop},
		{"postremove", "upgrade", reload},
		{"postremove", "1", reload},
		{"postremove", "remove", reload},
		{"postremove", "purge", reload},
		{"postremove", "0", reload},
	} {
		script := "deploy/packaging/" + test.script + ".sh"
		if !strings.Contains(read(t, "deploy/packaging/nfpm.yaml"), test.script+": "+script) {
			t.Errorf("the packages lack %s", script)
		}
		system := t.TempDir()
		calls := writeFile(t, filepath.Join(system, "run/systemd/system/calls"), "")
		// A shell function stands in for systemctl.
		succeed(t, "env", "DPKG_ROOT="+system, "sh", "-c", `systemctl() { echo "$*" >>`+calls+`; }; . "$0"`, filepath.Join(root, script), test.argument)
		if got, err := os.ReadFile(calls); err != nil || string(got) != test.systemctl {
			t.Errorf("%s %s runs systemctl with %q (%v)", test.script, test.argument, got, err)
		}
	}
}
