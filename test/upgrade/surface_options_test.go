package upgrade_test

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

func TestReleasedOptions(t *testing.T) {
	t.Parallel()
	for name, path := range map[string]func(programs) string{
		"relay-options":  func(p programs) string { return p.relay },
		"pruner-options": func(p programs) string { return p.pruner },
	} {
		t.Run(name, func(t *testing.T) {
			checkSurface(t, name,
				func(version release.Version) []string { return acceptedOptions(t, path(released(t, version)), nil) },
				func(expected []string) []string { return acceptedOptions(t, path(current(t)), expected) })
		})
	}
}

// output runs a program with an invalid extra argument, so that it reports on its options and never connects.
func output(t *testing.T, path string, env []string, args ...string) string {
	t.Helper()
	return rawOutput(t, path, env, append(args, "-no-such-option")...)
}

// rawOutput returns what a program prints, whatever its exit code.
func rawOutput(t *testing.T, path string, env []string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), path, args...)
	cmd.Env = append([]string{}, env...)
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		t.Fatal(err)
	}
	return string(out)
}

var (
	helpEntry       = regexp.MustCompile(`(?m)^  (-[\w.-]+)(?:(?: |\[=)([\w|]+\|\w+))?.*?(?:\(default (.*)\))?$`)
	unknownVariable = regexp.MustCompile(`unknown environment variable (\w+)`)
	allowedValues   = regexp.MustCompile(`(-[\w.-]+): "\?" is not one of ([^\n]*)`)
)

// acceptedOptions lists flags as -name, variables as NAME, and accepted values as -name=value. It tries the defaults,
// the choices, and the values among the candidates.
func acceptedOptions(t *testing.T, path string, candidates []string) (entries []string) {
	t.Helper()
	help := helpEntry.FindAllStringSubmatch(output(t, path, nil, "-help", "all"), -1)
	variableOf := func(flag string) string {
		return strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(filepath.Base(path) + flag))
	}
	var env, unknown, invalid, values []string
	for _, option := range help {
		env = append(env, variableOf(option[1])+"=?")
	}
	for _, match := range unknownVariable.FindAllStringSubmatch(output(t, path, env), -1) {
		unknown = append(unknown, match[1])
	}
	if !slices.Contains(unknown, variableOf("-help")) {
		t.Fatalf("%s does not match the error for an unknown variable", unknownVariable)
	}
	for _, option := range help {
		flag, choices, defaultValue := option[1], option[2], option[3]
		entries = append(entries, flag)
		if slices.Contains(unknown, variableOf(flag)) { // a command such as -print-ddl, which must not be run
			entries = append(entries, assignments(flag, strings.Split(choices, "|")...)...)
			continue
		}
		entries, invalid = append(entries, variableOf(flag)), append(invalid, flag+"=?")
		values = append(values, assignments(flag, defaultValue)...)
		for _, candidate := range candidates {
			if strings.HasPrefix(candidate, flag+"=") {
				values = append(values, candidate)
			}
		}
	}
	for _, match := range allowedValues.FindAllStringSubmatch(output(t, path, nil, invalid...), -1) {
		values = append(values, assignments(match[1], strings.Split(match[2], ", ")...)...)
	}
	return append(entries, acceptedValues(t, path, values)...)
}

func assignments(flag string, values ...string) (args []string) {
	for _, value := range values {
		if value != "" {
			args = append(args, flag+"="+value)
		}
	}
	return args
}

func acceptedValues(t *testing.T, path string, args []string) []string {
	t.Helper()
	const control = "-log.level=invalid"
	report := output(t, path, nil, append(args, control)...)
	rejected := func(arg string) bool {
		flag, value, _ := strings.Cut(arg, "=")
		return strings.Contains(report, fmt.Sprintf("%s: %q", flag, value))
	}
	if !rejected(control) {
		t.Fatalf("cannot recognize the rejection of %s in:\n%s", control, report)
	}
	return slices.DeleteFunc(args, rejected)
}
