package deploy_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPackageUpgradeKeepsSeparateConfigFiles(t *testing.T) {
	t.Parallel()
	system := t.TempDir()
	install := func() {
		succeed(t, "env", "DPKG_ROOT="+system, "sh", filepath.Join(root, "deploy/packaging/postinstall.sh"))
	}
	install()
	if created, err := os.ReadDir(system); err != nil || len(created) > 0 {
		t.Fatalf("a new installation got %v (%v)", created, err)
	}
	for _, name := range []string{"outbox-relay.conf", "outbox-pruner.conf"} {
		writeFile(t, filepath.Join(system, "etc/outbox-relay", name), "")
	}
	install()
	const password = "\nLoadCredential=\nLoadCredential=database-password:/etc/outbox-relay/pruner-password"
	for unit, want := range map[string]string{
		"outbox-relay":       "outbox-relay -config /etc/outbox-relay/outbox-relay.conf",
		"outbox-pruner":      "outbox-pruner -config /etc/outbox-relay/outbox-pruner.conf" + password,
		"outbox-pruner-once": "outbox-pruner -config /etc/outbox-relay/outbox-pruner.conf -once" + password,
	} {
		text, err := os.ReadFile(filepath.Join(system, "etc/systemd/system", unit+".service.d/00-separate-config.conf"))
		if err != nil || !strings.HasSuffix(string(text), "\nExecStart=\nExecStart=/usr/bin/"+want+"\n") {
			t.Errorf("%s: %v\n%s", unit, err, text)
		}
	}
}

func TestPackageScriptsDriveSystemd(t *testing.T) {
	t.Parallel()
	const (
		reload = "daemon-reload\n"
		stop   = "disable outbox-pruner-once.timer outbox-pruner.service outbox-relay.service\n" +
			"stop outbox-pruner-once.timer outbox-pruner-once.service outbox-pruner.service outbox-relay.service\n"
	)
	for _, test := range []struct {
		script     string
		argument   string // a word from dpkg, a number from rpm
		systemctl  string
		dropInGone bool
	}{
		{"postinstall", "configure", reload, false},
		{"preremove", "upgrade", "", false},
		{"preremove", "1", "", false},
		{"preremove", "remove", stop, false},
		{"preremove", "0", stop, false},
		{"postremove", "upgrade", reload, false},
		{"postremove", "1", reload, false},
		{"postremove", "remove", reload, false},
		{"postremove", "purge", reload, true},
		{"postremove", "0", reload, true},
	} {
		script := "deploy/packaging/" + test.script + ".sh"
		if !strings.Contains(read(t, "deploy/packaging/nfpm.yaml"), test.script+": "+script) {
			t.Errorf("the packages lack %s", script)
		}
		system := t.TempDir()
		calls := writeFile(t, filepath.Join(system, "run/systemd/system/calls"), "")
		dropIn := writeFile(t, filepath.Join(system, "etc/systemd/system/outbox-relay.service.d/00-separate-config.conf"), "")
		// A shell function stands in for systemctl.
		succeed(t, "env", "DPKG_ROOT="+system, "sh", "-c", `systemctl() { echo "$*" >>`+calls+`; }; . "$0"`, filepath.Join(root, script), test.argument)
		if got, err := os.ReadFile(calls); err != nil || string(got) != test.systemctl {
			t.Errorf("%s %s runs systemctl with %q (%v)", test.script, test.argument, got, err)
		}
		if _, err := os.Stat(dropIn); os.IsNotExist(err) != test.dropInGone {
			t.Errorf("after %s %s, the drop-in has the status %v", test.script, test.argument, err)
		}
	}
}
