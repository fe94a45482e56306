package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// A service's start can wait without a limit, as the pruner's does after a relay's exit code 3. So no target of the boot may be ordered
// after a service, and the services must still start after the early boot, and stop at shutdown.
func TestUnitsDoNotHoldBackABoot(t *testing.T) {
	t.Parallel()
	dependencies := enabledDependencies(t)
	for _, service := range []string{"outbox-relay.service", "outbox-pruner.service", "outbox-pruner-once.service"} {
		got := dependencies[service]
		for _, dependency := range got {
			if strings.HasPrefix(dependency, "Before: ") && dependency != "Before: shutdown.target" {
				t.Errorf("%s holds back another unit: %s", service, dependency)
			}
		}
		for _, want := range []string{"Requires: sysinit.target", "After: basic.target", "Conflicts: shutdown.target", "Before: shutdown.target"} {
			if !slices.Contains(got, want) {
				t.Errorf("%s lacks %q", service, want)
			}
		}
	}
	for unit, want := range map[string]string{
		"outbox-relay.service":       "WantedBy: multi-user.target",
		"outbox-pruner.service":      "WantedBy: multi-user.target",
		"outbox-pruner-once.timer":   "WantedBy: timers.target",
		"outbox-pruner-once.service": "TriggeredBy: outbox-pruner-once.timer",
	} {
		if !slices.Contains(dependencies[unit], want) {
			t.Errorf("%s lacks %q, so a boot does not start it", unit, want)
		}
	}
}

// enabledDependencies enables all units, and returns the dependencies that systemd computes for each, such as "After: basic.target".
func enabledDependencies(t *testing.T) map[string][]string {
	t.Helper()
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		need.Missing(t, "systemd-analyze is not installed (Debian: systemd)")
	}
	files := units(t)
	dir := filepath.Dir(files[0])
	for _, file := range files {
		enable(t, file)
	}
	// Empty targets keep the units of this machine out of the result.
	for _, target := range []string{"sysinit", "basic", "timers", "multi-user", "shutdown"} {
		files = append(files, writeFile(t, filepath.Join(dir, target+".target"), "[Unit]\n"))
	}
	env := []string{"SYSTEMD_UNIT_PATH=" + dir, "SYSTEMD_LOG_LEVEL=debug", "SYSTEMD_LOG_TARGET=null"} // at this level, verify prints each unit
	dump := runIn(t, dir, env, append([]string{analyze, "verify", "--man=no"}, files...)...)

	dependency := regexp.MustCompile(`(\w+: \S+) \((?:origin|destination)-`)
	dependencies := make(map[string][]string)
	for _, section := range strings.Split(dump, "-> Unit ")[1:] {
		unit, _, _ := strings.Cut(section, ":")
		for _, match := range dependency.FindAllStringSubmatch(section, -1) {
			dependencies[unit] = append(dependencies[unit], match[1])
		}
	}
	return dependencies
}

// enable creates the links of systemctl enable next to a unit file.
func enable(t *testing.T, file string) {
	t.Helper()
	name := filepath.Base(file)
	for _, match := range regexp.MustCompile(`(?m)^WantedBy=(\S+)$`).FindAllStringSubmatch(read(t, "deploy/systemd/"+name), -1) {
		wants := filepath.Join(filepath.Dir(file), match[1]+".wants")
		if err := os.MkdirAll(wants, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(file, filepath.Join(wants, name)); err != nil {
			t.Fatal(err)
		}
	}
}
